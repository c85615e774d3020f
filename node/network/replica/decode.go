package replica

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/netmap"
)

// Apply returns the map that results from changing some entries of old. The result shares the unchanged nodes and
// services with old. Unknown keys, which a later version may send, are ignored.
func Apply(old *netmap.Map, changes Entries) (*netmap.Map, error) {
	d := decoder{next: *old, backends: map[string]map[string]*netmap.Backend{}}
	d.next.Services = clone(old.Services)
	if old.Nodes == nil || changes.hasPrefix(nodeKeys) {
		d.next.Nodes = clone(old.Nodes)
	}
	if changes.hasPrefix(groupKeys) {
		d.next.Groups = clone(old.Groups)
	}
	if changes.hasPrefix(jobTaskKeys) {
		d.next.JobTasks = clone(old.JobTasks)
	}
	for key, value := range changes {
		if isDeletion(value) {
			value = json.RawMessage("null")
		}
		if err := d.decode(key, value); err != nil {
			return nil, fmt.Errorf("decode entry %q of the network map: %w", key, err)
		}
	}
	for name, changed := range d.backends {
		if header := d.next.Services[name]; header != nil {
			s := *header
			s.Backends = applyBackends(cmp.Or(old.Services[name], header).Backends, changed)
			d.next.Services[name] = &s
		}
	}
	return &d.next, d.next.Check()
}

func (e Entries) hasPrefix(prefix string) bool {
	for key := range e {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

// decoder builds the next version of a network map from changed entries.
type decoder struct {
	next netmap.Map
	// backends holds the changed backends of each changed service, with nil for a deletion. They are applied last,
	// because a service and its backends arrive as separate entries.
	backends map[string]map[string]*netmap.Backend
}

func (d *decoder) decode(key string, value json.RawMessage) error {
	if id, ok := strings.CutPrefix(key, nodeKeys); ok {
		return decodeInto(d.next.Nodes, netmap.NodeID(id), value)
	}
	if name, ok := strings.CutPrefix(key, serviceKeys); ok {
		d.markChanged(name)
		return decodeInto(d.next.Services, name, value)
	}
	if rest, ok := strings.CutPrefix(key, backendKeys); ok {
		name, task, _ := strings.Cut(rest, "/")
		d.markChanged(name)
		var b *netmap.Backend
		err := jsonv2.Unmarshal(value, &b) // reads the value once, whereas json.Unmarshal first validates it
		d.backends[name][task] = b
		return err
	}
	if id, ok := strings.CutPrefix(key, groupKeys); ok {
		return decodeInto(d.next.Groups, id, value)
	}
	if id, ok := strings.CutPrefix(key, jobTaskKeys); ok {
		return decodeInto(d.next.JobTasks, id, value)
	}
	if key == scopeKey {
		d.next.Scope = nil
		return json.Unmarshal(value, &d.next.Scope)
	}
	if key == RangesKey {
		d.next.Ranges = netmap.Ranges{}
		return json.Unmarshal(value, &d.next.Ranges)
	}
	return nil
}

// markChanged records that a service or one of its backends changes.
func (d *decoder) markChanged(name string) {
	if d.backends[name] == nil {
		d.backends[name] = map[string]*netmap.Backend{}
	}
}

// applyBackends merges the changes into old, which is sorted by task ID. It compares only a few of the old backends.
func applyBackends(old []netmap.Backend, changed map[string]*netmap.Backend) []netmap.Backend {
	if len(changed) == 0 {
		return old
	}
	next := make([]netmap.Backend, 0, len(old)+len(changed))
	for _, task := range slices.Sorted(maps.Keys(changed)) {
		i, found := slices.BinarySearchFunc(old, task, func(b netmap.Backend, task string) int {
			return cmp.Compare(b.Task, task)
		})
		next = append(next, old[:i]...)
		old = old[i:]
		if found {
			old = old[1:]
		}
		if b := changed[task]; b != nil {
			next = append(next, *b)
		}
	}
	if len(next)+len(old) == 0 {
		return nil
	}
	return append(next, old...)
}

// decodeInto sets m[key] to the decoded value, or deletes the key if the value is null.
func decodeInto[K comparable, V any](m map[K]*V, key K, value json.RawMessage) error {
	var v *V
	err := json.Unmarshal(value, &v)
	if m[key] = v; v == nil {
		delete(m, key)
	}
	return err
}

// clone is like maps.Clone, but never returns nil.
func clone[K comparable, V any](m map[K]V) map[K]V {
	out := make(map[K]V, len(m))
	maps.Copy(out, m)
	return out
}
