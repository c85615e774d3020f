package replica

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/netmap"
)

// Apply returns the map that results from changing some entries of old. The result shares the unchanged nodes and
// services with old. Unknown keys, which a later version may send, are ignored.
func Apply(old *netmap.Map, changes Entries) (*netmap.Map, error) {
	d := decoder{
		next: *old, headers: map[string]*netmap.Service{}, backends: map[string]map[string]*netmap.Backend{},
	}
	d.next.Nodes, d.next.Services = clone(old.Nodes), clone(old.Services)
	d.next.Groups, d.next.JobTasks = maps.Clone(old.Groups), maps.Clone(old.JobTasks)
	for key, value := range changes {
		if isDeletion(value) {
			value = json.RawMessage("null")
		}
		if err := d.decode(key, value); err != nil {
			return nil, fmt.Errorf("decode entry %q of the network map: %w", key, err)
		}
	}
	for name, backends := range d.backends {
		d.join(name, backends)
	}
	return &d.next, d.next.Check()
}

// decoder builds the next version of a network map from changed entries. While decoding, it keeps each changed service
// separate from its backends, because they arrive as separate entries.
type decoder struct {
	next     netmap.Map
	headers  map[string]*netmap.Service
	backends map[string]map[string]*netmap.Backend
}

func (d *decoder) decode(key string, value json.RawMessage) error {
	if id, ok := strings.CutPrefix(key, nodeKeys); ok {
		return decodeInto(d.next.Nodes, netmap.NodeID(id), value)
	}
	if name, ok := strings.CutPrefix(key, serviceKeys); ok {
		d.open(name)
		return decodeInto(d.headers, name, value)
	}
	if rest, ok := strings.CutPrefix(key, backendKeys); ok {
		name, task, _ := strings.Cut(rest, "/")
		d.open(name)
		return decodeInto(d.backends[name], task, value)
	}
	if id, ok := strings.CutPrefix(key, groupKeys); ok {
		return decodeIntoOptional(&d.next.Groups, id, value)
	}
	if id, ok := strings.CutPrefix(key, jobTaskKeys); ok {
		return decodeIntoOptional(&d.next.JobTasks, id, value)
	}
	if key == scopeKey {
		d.next.Scope = nil
		return json.Unmarshal(value, &d.next.Scope)
	}
	if key == rangesKey {
		d.next.Ranges = netmap.Ranges{}
		return json.Unmarshal(value, &d.next.Ranges)
	}
	return nil
}

// open separates a service from its backends, so that they can be changed individually. It is called before the first
// change to the service.
func (d *decoder) open(name string) {
	if d.backends[name] == nil {
		header, backends := split(d.next.Services[name])
		d.headers[name], d.backends[name] = header, clone(backends)
	}
}

// join recombines a changed service with its backends and stores it in the map.
func (d *decoder) join(name string, backends map[string]*netmap.Backend) {
	s := d.headers[name]
	if s == nil {
		delete(d.next.Services, name)
		return
	}
	for _, b := range backends {
		s.Backends = append(s.Backends, *b)
	}
	slices.SortFunc(s.Backends, func(a, b netmap.Backend) int { return cmp.Compare(a.Task, b.Task) })
	d.next.Services[name] = s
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

// decodeIntoOptional is like decodeInto for a map that may be nil.
func decodeIntoOptional[V any](m *map[string]*V, key string, value json.RawMessage) error {
	if *m == nil {
		*m = map[string]*V{}
	}
	return decodeInto(*m, key, value)
}

// clone is like maps.Clone, but never returns nil.
func clone[K comparable, V any](m map[K]V) map[K]V {
	out := make(map[K]V, len(m))
	maps.Copy(out, m)
	return out
}
