package registry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// entryKey uniquely identifies an entry. It is a struct that shares the entry's strings, because concatenating them
// into one key would double their memory use.
type entryKey struct{ store, key string }

func (k entryKey) compare(l entryKey) int {
	return cmp.Or(cmp.Compare(k.store, l.store), cmp.Compare(k.key, l.key))
}

func entryKeyOf(e *Entry) entryKey { return entryKey{e.GetStore(), e.GetKey()} }

// Entries returns the contents of a store, by key.
func (s *State) Entries(store string) map[string][]byte {
	out := map[string][]byte{}
	for _, e := range s.entries {
		if e.GetStore() == store {
			out[e.GetKey()] = e.Value
		}
	}
	return out
}

// Entry returns the value of one key in a store, or nil if there is none.
func (s *State) Entry(store, key string) []byte { return s.entries[entryKey{store, key}].GetValue() }

func (s *State) sortedEntries() []*Entry {
	out := make([]*Entry, 0, len(s.entries))
	for _, key := range slices.SortedFunc(maps.Keys(s.entries), entryKey.compare) {
		out = append(out, s.entries[key])
	}
	return out
}

func (s *State) updateEntries(o *UpdateEntries) error {
	if err := checkEntries(o.GetEntries()); err != nil {
		return err
	}
	s.replaceEntries(o.GetEntries())
	return nil
}

func checkEntries(entries []*Entry) error {
	for _, e := range entries {
		if e.GetStore() == "" || e.GetKey() == "" {
			return missing("update entries", "store or key")
		}
	}
	return nil
}

// stageEntries stores one part of a multi-part update. When the last part arrives, all parts are applied.
func (s *State) stageEntries(o *StageEntries) error {
	before := s.staged[o.GetStore()]
	if o.GetPart() == 0 {
		before = nil
	}
	switch err := checkEntries(o.GetEntries()); {
	case err != nil:
		return err
	case o.GetStore() == "":
		return missing("stage entries", "store")
	case int(o.GetPart()) != len(before):
		return fmt.Errorf("stage entries of %s: %w: got part %d after %d parts", o.GetStore(), ErrInvalid, o.GetPart(), len(before))
	}
	parts := append(slices.Clip(before), o) // clip, because clones of the State share the slice
	if !o.GetLast() {
		s.staged[o.GetStore()] = parts
		return nil
	}
	delete(s.staged, o.GetStore())
	for _, part := range parts {
		s.replaceEntries(part.GetEntries())
	}
	return nil
}

// replaceEntries applies the given entries, and discards any incomplete multi-part update of the same stores. Each
// store has a single writer, so a new update means that the writer has abandoned the incomplete update.
func (s *State) replaceEntries(entries []*Entry) {
	for _, e := range entries {
		delete(s.staged, e.GetStore())
		if e.Value == nil {
			delete(s.entries, entryKeyOf(e))
		} else {
			s.entries[entryKeyOf(e)] = e
		}
	}
}
