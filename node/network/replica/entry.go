package replica

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
)

// Entry is one encoded entry of a map. It is immutable, so the versions of a map and their parts share it.
type Entry struct {
	Key   string
	Value json.RawMessage // nil in a change that deletes the entry

	path, digest uint64
	urgent       bool
}

// NewEntry returns an entry. A nil or null value stands for a deletion.
func NewEntry(key string, value json.RawMessage) *Entry {
	e := &Entry{Key: key, path: pathOf(key)}
	if !isDeletion(value) {
		e.Value = value
		e.digest = hashOf(key, value)
		e.urgent = isUrgent(key, value)
	}
	return e
}

// Digest returns a hash of the key and the value, or zero if e is nil.
func (e *Entry) Digest() uint64 {
	if e == nil {
		return 0
	}
	return e.digest
}

// Urgent reports whether e is a ready backend, or a service whose backends matter in every state. e may be nil.
func (e *Entry) Urgent() bool { return e != nil && e.urgent }

// Equal reports whether other, which has the same key or is nil, has the same value.
func (e *Entry) Equal(other *Entry) bool {
	return e == other || (other != nil && bytes.Equal(e.Value, other.Value))
}

// Part holds some entries of a map, each with a different key.
type Part []*Entry

// Entries returns the values by key.
func (p Part) Entries() Entries {
	all := make(Entries, len(p))
	for _, e := range p {
		all[e.Key] = e.Value
	}
	return all
}

// UpdateFromDigests is like Table.UpdateFromDigests.
func (p Part) UpdateFromDigests(digests []byte) Update {
	u := Update{Reset: differingBuckets(p.Digests(), digests), Entries: Entries{}}
	for _, e := range p {
		if slices.Contains(u.Reset, bucketOf(e.Key)) {
			u.Entries[e.Key] = e.Value
		}
	}
	return u
}

// Digests is like Table.Digests.
func (p Part) Digests() []byte {
	out := make([]byte, 8*numBuckets)
	for _, e := range p {
		digest := out[8*bucketOf(e.Key):]
		binary.BigEndian.PutUint64(digest, binary.BigEndian.Uint64(digest)^e.digest)
	}
	return out
}
