package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"muster/node/netmap"
)

// BackendID identifies a backend.
type BackendID struct{ Service, Task string }

// Delta holds changed entries of a map before they are encoded. A nil value in a map deletes its entry.
type Delta struct {
	Ranges   *netmap.Ranges // nil if they are unchanged
	Groups   map[string]*netmap.Group
	Nodes    map[netmap.NodeID]*netmap.Node
	Services map[string]*netmap.Service // without backends
	Backends map[BackendID]*netmap.Backend
	JobTasks map[string]*netmap.JobTask
}

// Diff returns the entries that differ between two versions of a map.
func Diff(old, next *netmap.Map) (Entries, error) {
	entries, err := Compare(old, next).Encode()
	if err == nil && !reflect.DeepEqual(old.Scope, next.Scope) {
		entries[scopeKey] = ScopeEntry(next.Scope).Value
	}
	return entries, err
}

// Compare returns the differences between two versions of a map, except for the scope.
func Compare(old, next *netmap.Map) Delta {
	d := Delta{
		Groups: CompareValues(old.Groups, next.Groups), Nodes: CompareValues(old.Nodes, next.Nodes),
		JobTasks: CompareValues(old.JobTasks, next.JobTasks),
		Services: map[string]*netmap.Service{}, Backends: map[BackendID]*netmap.Backend{},
	}
	if !reflect.DeepEqual(old.Ranges, next.Ranges) {
		d.Ranges = &next.Ranges
	}
	for name, s := range CompareValues(old.Services, next.Services) {
		oldHeader, oldBackends := split(old.Services[name])
		header, byTask := split(s)
		if !reflect.DeepEqual(oldHeader, header) {
			d.Services[name] = header
		}
		for task, b := range CompareValues(oldBackends, byTask) {
			d.Backends[BackendID{name, task}] = b
		}
	}
	return d
}

// split returns a service without its backends, and its backends by task ID.
func split(s *netmap.Service) (*netmap.Service, map[string]*netmap.Backend) {
	if s == nil {
		return nil, nil
	}
	header, byTask := *s, make(map[string]*netmap.Backend, len(s.Backends))
	for i := range s.Backends {
		byTask[s.Backends[i].Task] = &s.Backends[i]
	}
	header.Backends = nil
	return &header, byTask
}

// CompareValues returns the values of next that are new or different, and nil for each key that only old has.
func CompareValues[K comparable, V any](old, next map[K]*V) map[K]*V {
	changed := map[K]*V{}
	for key := range old {
		if next[key] == nil {
			changed[key] = nil
		}
	}
	for key, value := range next {
		if value != old[key] && !reflect.DeepEqual(value, old[key]) {
			changed[key] = value
		}
	}
	return changed
}

// Encode returns the entries of d.
func (d Delta) Encode() (_ Entries, err error) {
	out := Entries{}
	if d.Ranges != nil {
		out[RangesKey], err = json.Marshal(d.Ranges)
	}
	backendKey := func(id BackendID) string { return BackendKey(id.Service, id.Task) }
	return out, errors.Join(err, encodeValues(out, d.Groups, GroupKey), encodeValues(out, d.Nodes, NodeKey),
		encodeValues(out, d.Services, ServiceKey), encodeValues(out, d.Backends, backendKey),
		encodeValues(out, d.JobTasks, JobTaskKey))
}

func encodeValues[K comparable, V any](out Entries, values map[K]*V, keyOf func(K) string) error {
	for id, value := range values {
		encoded, err := json.Marshal(value)
		if err != nil {
			return fmt.Errorf("encode entry %q of the network map: %w", keyOf(id), err)
		}
		out[keyOf(id)] = encoded
	}
	return nil
}
