package replica

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"muster/node/netmap"
)

// Key prefixes of the map's entries. Each backend has its own entry, so that a change to one instance of a large
// service does not resend all instances.
const (
	RangesKey   = "ranges"
	scopeKey    = "scope" // only in a partial map
	nodeKeys    = "n/"    // followed by the node ID
	serviceKeys = "s/"    // followed by the name; the value has no backends
	backendKeys = "b/"    // followed by the service's name, a slash and the task ID
	groupKeys   = "g/"    // followed by the group ID
	jobTaskKeys = "j/"    // followed by the task ID
)

// NodeKey returns the key of a node's entry.
func NodeKey(id netmap.NodeID) string { return nodeKeys + string(id) }

// ServiceKey returns the key of a service's entry.
func ServiceKey(name string) string { return serviceKeys + name }

// BackendKey returns the key of a backend's entry.
func BackendKey(service, task string) string { return backendKeys + service + "/" + task }

// JobTaskKey returns the key of a job task's entry.
func JobTaskKey(task string) string { return jobTaskKeys + task }

// GroupKey returns the key of a group's entry.
func GroupKey(id string) string { return groupKeys + id }

// SetScope marks the entries as a partial map.
func (e Entries) SetScope(s *netmap.Scope) {
	e[scopeKey], _ = json.Marshal(s) // strings and numbers always encode
}

// CanWait reports whether the node self, which has the table t, suffers no failed connections from receiving an update
// late. That is the case if the update only adds or changes other nodes, or backends that the node does not use yet.
func (t *Table) CanWait(u Update, self netmap.NodeID) bool { return getter(t.Get).canWait(u, self) }

// CanWait is like Table.CanWait.
func (e Entries) CanWait(u Update, self netmap.NodeID) bool {
	return getter(func(key string) json.RawMessage { return e[key] }).canWait(u, self)
}

type getter func(key string) json.RawMessage

func (get getter) canWait(u Update, self netmap.NodeID) bool {
	for key, value := range u.Entries {
		id, isNode := strings.CutPrefix(key, nodeKeys)
		otherNode := isNode && id != string(self) && !isDeletion(value)
		if !otherNode && !(strings.HasPrefix(key, backendKeys) && !get.isReadyBackend(key) && !get.hasUrgentService(key)) {
			return false
		}
	}
	return len(u.Reset) == 0
}

// isReadyBackend searches the entry instead of decoding it, because the leader calls it for every follower. The pattern
// cannot occur inside a JSON string, where quotes are escaped.
func (get getter) isReadyBackend(key string) bool {
	return bytes.Contains(get(key), []byte(`"state":"`+netmap.Ready+`"`))
}

// urgentFields mark the services whose backends matter even if they are not ready. Access rules apply only to known
// servers and clients, and with FailOpen, unready backends get connections.
var urgentFields = [][]byte{[]byte(`"allow_from":`), []byte(`"allowed":`), []byte(`"networks":`), []byte(`"fail_open":`)}

func (get getter) hasUrgentService(key string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(key, backendKeys), "/")
	service := get(ServiceKey(name))
	has := func(field []byte) bool { return bytes.Contains(service, field) }
	resolvesToBackends := has([]byte(`"direct":`)) && !has([]byte(`"uses_vip":`))
	return resolvesToBackends || slices.ContainsFunc(urgentFields, has)
}
