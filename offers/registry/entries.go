package registry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// maxEntriesOp is the size in bytes above which EntryOps splits an update. The limit saves memory: for each of its
// files, the Raft log keeps a buffer as large as the largest entry written.
const maxEntriesOp = 1 << 19

// UpdateEntriesOp returns the operation that replaces entries atomically.
func UpdateEntriesOp(entries ...*Entry) *Op {
	return &Op{Op: &Op_UpdateEntries{&UpdateEntries{Entries: entries}}}
}

// EntryOps is like UpdateEntriesOp for an update of any size. A large one is staged in parts under the name of its
// writer, and takes effect with the last operation.
func EntryOps(writer string, entries []*Entry) (ops []*Op) {
	parts := splitEntries(entries)
	if len(parts) == 1 {
		return []*Op{UpdateEntriesOp(entries...)}
	}
	for i, part := range parts {
		stage := &StageEntries{Store: &writer, Entries: part, Part: new(uint32(i)), Last: new(i == len(parts)-1)}
		ops = append(ops, &Op{Op: &Op_StageEntries{stage}})
	}
	return ops
}

func splitEntries(entries []*Entry) (parts [][]*Entry) {
	for len(entries) > 0 {
		n, size := 1, proto.Size(entries[0])
		for ; n < len(entries); n++ {
			size += proto.Size(entries[n])
			if size > maxEntriesOp {
				break
			}
		}
		parts = append(parts, entries[:n])
		entries = entries[n:]
	}
	return parts
}

// Entries returns the contents of a store, by key.
func (s *State) Entries(store string) map[string][]byte {
	out := make(map[string][]byte, len(s.entries[store]))
	maps.Copy(out, s.entries[store])
	return out
}

// EntriesWithPrefix is like Entries, but returns only the keys that start with prefix.
func (s *State) EntriesWithPrefix(store, prefix string) map[string][]byte {
	out := map[string][]byte{}
	for key, value := range s.entries[store] {
		if strings.HasPrefix(key, prefix) {
			out[key] = value
		}
	}
	return out
}

// Entry returns the value of one key in a store, or nil if there is none.
func (s *State) Entry(store, key string) []byte { return s.entries[store][key] }

// StoreBytes returns the size of each store's keys and values. It does not read them.
func (s *State) StoreBytes() map[string]int64 { return maps.Clone(s.storeBytes) }

func (s *State) entryBytes(store, key string) int64 {
	if value, found := s.entries[store][key]; found {
		return int64(len(key) + len(value))
	}
	return 0
}

func (s *State) putEntry(e *Entry) {
	if s.entries[e.GetStore()] == nil {
		s.entries[e.GetStore()] = map[string][]byte{}
	}
	s.storeBytes[e.GetStore()] += int64(len(e.GetKey())+len(e.Value)) - s.entryBytes(e.GetStore(), e.GetKey())
	s.entries[e.GetStore()][e.GetKey()] = e.Value
}

func (s *State) deleteEntry(store, key string) {
	s.storeBytes[store] -= s.entryBytes(store, key)
	if delete(s.entries[store], key); len(s.entries[store]) == 0 {
		delete(s.entries, store)
		delete(s.storeBytes, store)
	}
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
			s.deleteEntry(e.GetStore(), e.GetKey())
		} else {
			s.putEntry(e)
		}
	}
}
