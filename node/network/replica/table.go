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

// Table holds all entries of one version of the map. It is immutable, and versions share their unchanged entries. The
// zero value is an empty table.
type Table struct{ buckets [numBuckets]*trie }

// Update turns one Table into another.
type Update struct {
	Reset   []int   `json:"reset,omitempty"` // buckets to empty before Entries are applied
	Entries Entries `json:"entries,omitempty"`
}

// Empty reports whether the update changes nothing.
func (u Update) Empty() bool { return len(u.Reset) == 0 && len(u.Entries) == 0 }

func bucketOf[K string | []byte](key K) int {
	h := fnv.New32a()
	h.Write([]byte(key))
	return int(h.Sum32() % numBuckets)
}

func hashOf(key string, value []byte) uint64 {
	var buffer [512]byte // avoids an allocation for most entries
	sum := sha256.Sum256(append(append(append(buffer[:0], key...), 0), value...))
	return binary.BigEndian.Uint64(sum[:])
}

func isDeletion(value json.RawMessage) bool { return value == nil || string(value) == "null" }

func (t *Table) bucket(i int) trie { return t.buckets[i].orEmpty() }

// Len returns the number of entries.
func (t *Table) Len() (n int) {
	for i := range numBuckets {
		n += t.bucket(i).size
	}
	return n
}

// Entry returns an entry, or nil.
func (t *Table) Entry(key string) *Entry { return t.buckets[bucketOf(key)].get(key, pathOf(key), 0) }

// Get returns the value of an entry, or nil.
func (t *Table) Get(key string) json.RawMessage {
	if e := t.Entry(key); e != nil {
		return e.Value
	}
	return nil
}

// WithChanges returns a table with the changes applied.
func (t *Table) WithChanges(changes Entries) *Table {
	if len(changes) == 0 {
		return t
	}
	var byBucket [numBuckets][]*Entry
	for key, value := range changes {
		i := bucketOf(key)
		byBucket[i] = append(byBucket[i], NewEntry(key, value))
	}
	next := &Table{}
	for i, b := range t.buckets {
		next.buckets[i] = b.withChanges(byBucket[i], 0)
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
		for i, from := range old.buckets {
			if slices.Contains(reset, i) {
				from = nil
			}
			if !t.buckets[i].difference(from, 0, yield) {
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
	reset := differingBuckets(t.Digests(), digests)
	return Update{Reset: reset, Entries: maps.Collect(t.Difference(t, reset))}
}

func differingBuckets(own, other []byte) (buckets []int) {
	for i := range numBuckets {
		if len(other) != len(own) || !bytes.Equal(own[8*i:][:8], other[8*i:][:8]) {
			buckets = append(buckets, i)
		}
	}
	return buckets
}

// Changes returns the entries of t that an update would add, modify or delete. Entries that keep their value are
// omitted.
func (t *Table) Changes(u Update) Entries {
	changes := Entries{}
	for key := range t.Difference(t, u.Reset) {
		changes[key] = nil
	}
	for key, value := range u.Entries {
		if old := t.Get(key); bytes.Equal(old, value) || old == nil && isDeletion(value) {
			delete(changes, key)
		} else {
			changes[key] = value
		}
	}
	return changes
}
