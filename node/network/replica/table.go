package replica

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
)

// numBuckets is the number of hash buckets into which a map's entries are divided. After a reconnect, a node receives
// only the buckets that differ from the leader's. The value is part of the protocol and must not change.
const numBuckets = 64

// Entries holds encoded parts of a map by key. In a set of changes, a nil or null value deletes its entry.
type Entries map[string]json.RawMessage

// Table holds all entries of one version of the map. It is immutable, and versions share their unchanged buckets. The
// zero value is an empty table.
type Table struct{ buckets [numBuckets]*bucket }

type bucket struct {
	entries Entries
	digest  uint64 // XOR of the entries' hashes
}

// Update turns one Table into another.
type Update struct {
	Reset   []int   `json:"reset,omitempty"` // buckets to empty before Entries are applied
	Entries Entries `json:"entries,omitempty"`
}

// Empty reports whether the update changes nothing.
func (u Update) Empty() bool { return len(u.Reset) == 0 && len(u.Entries) == 0 }

func bucketOf(key string) int {
	h := fnv.New32a()
	h.Write([]byte(key))
	return int(h.Sum32() % numBuckets)
}

func hashOf(key string, value []byte) uint64 {
	sum := sha256.Sum256(append([]byte(key+"\x00"), value...))
	return binary.BigEndian.Uint64(sum[:])
}

func isDeletion(value json.RawMessage) bool { return value == nil || string(value) == "null" }

func (t *Table) bucket(i int) bucket {
	if t.buckets[i] == nil {
		return bucket{}
	}
	return *t.buckets[i]
}

// Len returns the number of entries.
func (t *Table) Len() (n int) {
	for i := range numBuckets {
		n += len(t.bucket(i).entries)
	}
	return n
}

// Get returns the value of an entry, or nil.
func (t *Table) Get(key string) json.RawMessage { return t.bucket(bucketOf(key)).entries[key] }

// WithChanges returns a table with the changes applied.
func (t *Table) WithChanges(changes Entries) *Table {
	if len(changes) == 0 {
		return t
	}
	next := &Table{t.buckets}
	for key, value := range changes {
		i := bucketOf(key)
		if next.buckets[i] == t.buckets[i] {
			next.buckets[i] = &bucket{entries: Entries{}, digest: t.bucket(i).digest}
			maps.Copy(next.buckets[i].entries, t.bucket(i).entries)
		}
		b := next.buckets[i]
		if old, exists := b.entries[key]; exists {
			b.digest ^= hashOf(key, old)
			delete(b.entries, key)
		}
		if !isDeletion(value) {
			b.entries[key], b.digest = value, b.digest^hashOf(key, value)
		}
	}
	return next
}

// UpdateSince returns the update that turns old into t.
func (t *Table) UpdateSince(old *Table) Update {
	return Update{Entries: maps.Collect(t.Difference(old, nil))}
}

// Difference yields the entries of an update that turns old into t and resets the given buckets.
func (t *Table) Difference(old *Table, reset []int) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		for i := range numBuckets {
			from, to := old.bucket(i), t.bucket(i)
			if slices.Contains(reset, i) {
				from = bucket{}
			}
			if from.digest == to.digest {
				continue
			}
			for key, value := range to.entries.difference(from.entries) {
				if !yield(key, value) {
					return
				}
			}
		}
	}
}

// UpdateSince returns the update that turns old into e.
func (e Entries) UpdateSince(old Entries) Update {
	return Update{Entries: maps.Collect(e.difference(old))}
}

func (e Entries) difference(old Entries) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		for key := range old {
			if _, kept := e[key]; !kept && !yield(key, nil) {
				return
			}
		}
		for key, value := range e {
			if !bytes.Equal(old[key], value) && !yield(key, value) {
				return
			}
		}
	}
}

// Digests returns the hashes of the table's buckets. The leader passes them to UpdateFromDigests to find the buckets
// that differ.
func (t *Table) Digests() (out []byte) {
	for i := range numBuckets {
		out = binary.BigEndian.AppendUint64(out, t.bucket(i).digest)
	}
	return out
}

// UpdateFromDigests returns the update that turns the table with the given digests into t.
func (t *Table) UpdateFromDigests(digests []byte) Update {
	u := Update{Entries: Entries{}}
	for i := range numBuckets {
		if len(digests) != 8*numBuckets || binary.BigEndian.Uint64(digests[8*i:]) != t.bucket(i).digest {
			u.Reset = append(u.Reset, i)
			maps.Copy(u.Entries, t.bucket(i).entries)
		}
	}
	return u
}

// Changes returns the entries of t that an update would add, modify or delete. Entries that keep their value are
// omitted.
func (t *Table) Changes(u Update) Entries {
	changes := Entries{}
	for _, i := range u.Reset {
		if i < 0 || i >= numBuckets {
			continue
		}
		for key := range t.bucket(i).entries {
			changes[key] = nil
		}
	}
	for key, value := range u.Entries {
		if changes[key] = value; bytes.Equal(t.Get(key), value) {
			delete(changes, key)
		}
	}
	return changes
}
