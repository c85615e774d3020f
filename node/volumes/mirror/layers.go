package mirror

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// key identifies the record of an entry, or of one chunk of a regular file.
type key struct {
	path  string
	chunk int64 // entryChunk for the entry
}

const entryChunk = -1

func (k key) compare(o key) int {
	return cmp.Or(tree.ComparePaths(k.path, o.path), cmp.Compare(k.chunk, o.chunk))
}

// record is an element of an index. The value of an entry is its stamp and its metadata. That of a chunk is the
// position and hash of each block that is not zero. An empty value deletes the record of an earlier layer.
type record struct {
	key
	value []byte
}

func (r record) writeTo(w *frameWriter) error {
	return w.write(recordFrame, append(appendNumbers(appendTexts(nil, r.path), r.chunk), r.value...))
}

// stamp identifies a version of an entry. It is zero if the entry can change without notice; see isStable.
type stamp struct {
	inode   int64
	changed tree.Time
}

func entryRecord(e tree.Entry, s stamp) record {
	return record{key{e.Path, entryChunk}, appendEntry(appendNumbers(nil, s.inode, s.changed.Sec, s.changed.Nsec), e)}
}

func decodeEntryRecord(value []byte) (*tree.Entry, stamp, error) {
	f := fields{rest: value}
	s := stamp{f.number(), tree.Time{Sec: f.number(), Nsec: f.number()}}
	e := f.entry()
	return e, s, f.err
}

const (
	chunkBlocks = chunkSize / blockSize
	hashSize    = 17 // bytes for each block in a record
)

func chunkRecord(path string, c *chunk) record {
	value := make([]byte, 0, hashSize*len(c.blocks))
	for _, b := range c.blocks {
		hash := b.Hash.Bytes()
		value = append(append(value, byte(b.Number%chunkBlocks)), hash[:]...)
	}
	return record{key{path, c.offset / chunkSize}, value}
}

// decodeHashes returns the zero value for each block of zeros.
func decodeHashes(value []byte) (hashes [chunkBlocks]xxh3.Uint128) {
	for ; len(value) >= hashSize; value = value[hashSize:] {
		hashes[value[0]%chunkBlocks] = xxh3.Uint128{
			Hi: binary.BigEndian.Uint64(value[1:]), Lo: binary.BigEndian.Uint64(value[9:]),
		}
	}
	return hashes
}

// layers is the index of one tree, as a log-structured merge tree. Each layer has sorted records, which override those
// of the layers before it. A round therefore writes only the records that it changes.
type layers []*scratchFile

func (l *layers) add(s Scratch, write func(*frameWriter) error) error {
	f, err := s.create(layerMemory, write)
	if err == nil && f.size() > 0 {
		*l = append(*l, f)
	}
	return err
}

func (l *layers) remove(from, to int) {
	for _, f := range (*l)[from:to] {
		f.close()
	}
	*l = slices.Delete(*l, from, to)
}

// compact merges the last layers, so that each layer is larger than all later ones together.
func (l *layers) compact(s Scratch) error {
	from, to, later := len(*l), len(*l), int64(0)
	for n, f := range slices.Backward(*l) {
		if f.size() <= later {
			from = n
		}
		later += f.size()
	}
	err := l.add(s, func(w *frameWriter) error {
		c := (*l)[from:].open(from > 0)
		for ; c.valid; c.next() {
			if err := c.writeTo(w); err != nil {
				return err
			}
		}
		return c.err
	})
	if err == nil {
		l.remove(from, to)
	}
	return err
}

func (l layers) verify() error {
	c := l.open(true)
	for c.valid {
		c.next()
	}
	return c.err
}

// cursor iterates over the merged records of layers. A record's value is valid until the call of next.
type cursor struct {
	record
	valid bool
	err   error

	deletions bool // include records with an empty value
	heads     []*head
}

// head is the current record of a layer.
type head struct {
	record
	in   *frameReader
	size int64
}

func (l layers) open(deletions bool) *cursor {
	c := &cursor{deletions: deletions}
	for _, f := range l {
		c.heads = append(c.heads, &head{in: f.frames(), size: f.size()})
	}
	c.next()
	return c
}

func (h *head) advance() error {
	first, previous := h.in.offset == 0, h.key
	kind, payload, err := h.in.read()
	f := fields{rest: payload}
	h.key = key{f.text(), f.number()}
	h.value = f.rest
	if kind != recordFrame || f.err != nil || h.chunk < entryChunk || !first && h.compare(previous) <= 0 {
		return cmp.Or(err, ErrDamaged)
	}
	return nil
}

func (c *cursor) next() {
	for {
		c.heads = slices.DeleteFunc(c.heads, func(h *head) bool { return h.key == c.key && h.in.offset == h.size })
		var least *head
		for _, h := range c.heads {
			if h.key == c.key && c.err == nil {
				c.err = h.advance()
			}
			if least == nil || h.compare(least.key) <= 0 {
				least = h
			}
		}
		if c.valid = least != nil && c.err == nil; !c.valid {
			return
		}
		if c.record = least.record; c.deletions || len(c.value) > 0 {
			return
		}
	}
}

// Index is a source's cache of the content of a standby copy. The zero value is empty. It is not safe for concurrent
// use.
type Index struct {
	trees []layers
	// versions has the number of layers of each tree after a pass, by the ID of the pass. There are up to two, because
	// the source learns only from the next request whether the target has committed a pass.
	versions map[string][]int
}

// Clear empties the index, and frees its disk space.
func (x *Index) Clear() {
	for n := range x.trees {
		x.trees[n].remove(0, len(x.trees[n]))
	}
	*x = Index{}
}

// rewind makes the index describe the copy after a pass, and reports whether that was possible.
func (x *Index) rewind(pass string, trees int, s Scratch) bool {
	if len(x.versions[pass]) != trees {
		return false
	}
	for n, count := range x.versions[pass] {
		l := &x.trees[n]
		if l.remove(count, len(*l)); l.verify() != nil || l.compact(s) != nil {
			return false
		}
	}
	clear(x.versions)
	x.addVersion(pass)
	return true
}

func (x *Index) addVersion(pass string) {
	if pass == "" { // a copy without a complete pass is modified in place
		return
	}
	x.versions[pass] = nil
	for _, l := range x.trees {
		x.versions[pass] = append(x.versions[pass], len(l))
	}
}
