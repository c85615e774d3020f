package migrate

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"muster/offers/registry"
)

// This file has the tools with which steps change stored JSON, and keep the fields that they do not know.

// decodeEntries returns the decodable entries that have a prefix, by the rest of their keys.
func decodeEntries[T any](entries map[string][]byte, prefix string) map[string]T {
	all := map[string]T{}
	for key, value := range entries {
		var decoded T
		if rest, ok := strings.CutPrefix(key, prefix); ok && json.Unmarshal(value, &decoded) == nil {
			all[rest] = decoded
		}
	}
	return all
}

// entryEdits collects the new values of a store's entries, by key. A nil value deletes its entry.
type entryEdits struct {
	store           string
	stored, changed map[string][]byte
}

func newEntryEdits(s *registry.State, store string) entryEdits {
	return entryEdits{store: store, stored: s.Entries(store), changed: map[string][]byte{}}
}

// set changes one field of an entry that has been decoded before, or creates the entry.
func (e entryEdits) set(key, field string, value any) {
	current, ok := e.changed[key]
	if !ok {
		current = e.stored[key]
	}
	fields := map[string]json.RawMessage{}
	if current != nil && (json.Unmarshal(current, &fields) != nil || fields == nil) {
		return
	}
	fields[field], _ = json.Marshal(value)   // the callers' values can be encoded
	e.changed[key], _ = json.Marshal(fields) // likewise
}

// edit changes a stored entry.
func (e entryEdits) edit(key string, edit jsonEdit) {
	if edited := edit(e.stored[key]); edited != nil {
		e.changed[key] = edited
	}
}

func (e entryEdits) entries() (all []*registry.Entry) {
	for _, key := range slices.Sorted(maps.Keys(e.changed)) {
		all = append(all, put(e.store, key, e.changed[key]))
	}
	return all
}

// jsonEdit returns the new form of a JSON value, or nil if it needs no change or cannot be decoded.
type jsonEdit func(value []byte) []byte

// editFields applies an edit to the named fields of an object, or to all of them if there are no names.
func editFields(edit jsonEdit, names ...string) jsonEdit {
	return func(value []byte) []byte {
		var fields map[string]json.RawMessage
		if json.Unmarshal(value, &fields) != nil {
			return nil
		}
		changed := false
		for name, field := range fields {
			if len(names) > 0 && !slices.Contains(names, name) {
				continue
			}
			if edited := edit(field); edited != nil {
				fields[name] = edited
				changed = true
			}
		}
		if !changed {
			return nil
		}
		return encodeDecoded(fields)
	}
}

// editInTurn applies each edit to the result of the earlier ones.
func editInTurn(edits []jsonEdit) jsonEdit {
	return func(value []byte) (result []byte) {
		for _, edit := range edits {
			if edited := edit(value); edited != nil {
				value, result = edited, edited
			}
		}
		return result
	}
}

// changes reports whether an edit gives a value other contents.
func changes(edit jsonEdit, value []byte) bool {
	var before, after any
	return json.Unmarshal(value, &before) == nil && json.Unmarshal(edit(value), &after) == nil &&
		!reflect.DeepEqual(before, after)
}

// setField returns an object with one field set, or nil if it is no object.
func setField(object []byte, name string, value any) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil || fields == nil {
		return nil
	}
	fields[name] = encodeDecoded(value)
	return encodeDecoded(fields)
}

// encodeDecoded encodes a value that was decoded from JSON, which cannot fail.
func encodeDecoded(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}
