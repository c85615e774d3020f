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

// IsServiceKey reports whether a key is a result of ServiceKey.
func IsServiceKey(key string) bool { return strings.HasPrefix(key, serviceKeys) }

// BackendKey returns the key of a backend's entry.
func BackendKey(service, task string) string { return backendKeys + service + "/" + task }

// serviceOfBackend returns the name of the service in a BackendKey, or "" for any other key.
func serviceOfBackend(key string) string {
	rest, isBackend := strings.CutPrefix(key, backendKeys)
	if !isBackend {
		return ""
	}
	service, _, _ := strings.Cut(rest, "/")
	return service
}

// JobTaskKey returns the key of a job task's entry.
func JobTaskKey(task string) string { return jobTaskKeys + task }

// GroupKey returns the key of a group's entry.
func GroupKey(id string) string { return groupKeys + id }

// ScopeEntry returns the entry that marks a partial map.
func ScopeEntry(s *netmap.Scope) *Entry {
	value, _ := json.Marshal(s) // strings and numbers always encode
	return NewEntry(scopeKey, value)
}

// CanWait reports whether the node self, which has the table t, suffers no failed connections from receiving an update
// late. That is the case if the update only adds or changes other nodes, or backends that the node does not use yet.
func (t *Table) CanWait(u Update, self netmap.NodeID) bool {
	return t.CanWaitReplacing(u, self, t.Entry)
}

// CanWaitReplacing is like CanWait for a node that has only a part of t. replaced returns the node's current version of
// an entry of u, or nil.
func (t *Table) CanWaitReplacing(u Update, self netmap.NodeID, replaced func(key string) *Entry) bool {
	for key, value := range u.Entries {
		if !t.CanWaitFor(key, value, self, replaced(key)) {
			return false
		}
	}
	return len(u.Reset) == 0
}

// CanWaitFor is like CanWaitReplacing for a single entry.
func (t *Table) CanWaitFor(key string, value json.RawMessage, self netmap.NodeID, replaced *Entry) bool {
	if id, isNode := strings.CutPrefix(key, nodeKeys); isNode {
		return id != string(self) && !isDeletion(value)
	}
	service := serviceOfBackend(key)
	return service != "" && !replaced.Urgent() && !t.Entry(ServiceKey(service)).Urgent()
}

// urgentFields mark the services whose backends matter even if they are not ready. Access rules apply only to known
// servers and clients, and with FailOpen, unready backends get connections.
var urgentFields = []string{`"allow_from":`, `"allowed":`, `"networks":`, `"fail_open":`}

// isUrgent searches an entry instead of decoding it. The patterns cannot occur inside a JSON string, where quotes are
// escaped.
func isUrgent(key string, value []byte) bool {
	has := func(field string) bool { return bytes.Contains(value, []byte(field)) }
	if strings.HasPrefix(key, backendKeys) {
		return has(`"state":"` + string(netmap.Ready) + `"`)
	}
	if !strings.HasPrefix(key, serviceKeys) {
		return false
	}
	resolvesToBackends := has(`"direct":`) && !has(`"uses_vip":`)
	return resolvesToBackends || slices.ContainsFunc(urgentFields, has)
}
