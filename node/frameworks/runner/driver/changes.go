package driver

import (
	"encoding/json"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/registry"
)

// Set holds the last change of each entry of a store.
type Set struct {
	store string
	last  map[string]*registry.Entry
}

// Of returns an empty Set of a store.
func Of(store string) Set { return Set{store, map[string]*registry.Entry{}} }

// Write has v stored as JSON; nil deletes the entry.
func (s Set) Write(key string, v any) {
	e := &registry.Entry{Store: proto.String(s.store), Key: &key}
	if v != nil {
		b, err := json.Marshal(v)
		if err != nil {
			panic(err) // of the schedulers' own types
		}
		e.Value = b
	}
	s.last[key] = e
}

// Take returns the changes, by their keys, and forgets them.
func (s Set) Take() []*registry.Entry {
	out := make([]*registry.Entry, 0, len(s.last))
	for _, key := range slices.Sorted(maps.Keys(s.last)) {
		out = append(out, s.last[key])
	}
	clear(s.last)
	return out
}
