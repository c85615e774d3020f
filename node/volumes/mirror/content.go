package mirror

import (
	"context"
	"os"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// Digests summarize a tree as its source has read it.
type Digests struct {
	Metadata uint64 // see metadataDigest
	Content  uint64 // see record.digest; 0 if the stored state of a copy lacks it
}

// emptyContent is the digest of a tree without data.
const emptyContent = 1

// digest returns what a record adds to the digest of a tree's content. That is a sum, so the files can be read in any
// order, and a source gets it from its index.
func (r record) digest() uint64 {
	if r.chunk == entryChunk || len(r.value) == 0 {
		return 0
	}
	return xxh3.HashSeed(r.value, xxh3.HashString(r.path)+uint64(r.chunk))
}

// hashContent calls use with the record of each chunk of an entry.
func hashContent(ctx context.Context, found *tree.WalkEntry, use func(record) error) error {
	if found.Size == 0 {
		return nil
	}
	content, err := found.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	return readChunks(ctx, content, found.Size, func(c *chunk) error {
		return use(chunkRecord(found.Path, c))
	})
}

// Verify reads a whole tree, and returns ErrMismatch unless it has these digests.
func (want Digests) Verify(ctx context.Context, root *os.File) error {
	c := want.NewChecker()
	if err := tree.Walk(ctx, root, func(found *tree.WalkEntry) error {
		if c.AddEntry(&found.Entry); want.Content == 0 {
			return nil
		}
		return hashContent(ctx, found, func(r record) error { c.content += r.digest(); return nil })
	}); err != nil {
		return err
	}
	return c.Finish()
}

// Checker verifies a tree while its caller reads it, so that the verified bytes are those that the caller uses.
type Checker struct {
	want     Digests
	metadata metadataDigest
	content  uint64

	path    string // of the current entry
	size    int64
	pending chunk // its data is empty if there is none
}

// NewChecker returns a Checker for one reading of a tree.
func (want Digests) NewChecker() *Checker { return &Checker{want: want, content: emptyContent} }

// AddEntry must be called for each entry, in the order of tree.Walk.
func (c *Checker) AddEntry(e *tree.Entry) {
	c.flush()
	c.metadata.add(*e)
	c.path, c.size = e.Path, e.Size
}

// AddData adds content of the last entry, at ascending offsets. The omitted parts count as zeros.
func (c *Checker) AddData(data []byte, offset int64) {
	for len(data) > 0 && offset < c.size {
		if start := offset - offset%chunkSize; len(c.pending.data) == 0 || start != c.pending.offset {
			c.flush()
			c.pending.offset = start
			c.pending.data = append(c.pending.data, make([]byte, min(chunkSize, c.size-start))...)
		}
		n := copy(c.pending.data[offset-c.pending.offset:], data)
		data, offset = data[n:], offset+int64(n)
	}
}

func (c *Checker) flush() {
	c.pending.hash()
	c.content += chunkRecord(c.path, &c.pending).digest()
	c.pending.data, c.pending.blocks = c.pending.data[:0], c.pending.blocks[:0]
}

// Finish returns ErrMismatch unless the tree has the expected digests.
func (c *Checker) Finish() error {
	if c.flush(); c.metadata.sum != c.want.Metadata || c.want.Content != 0 && c.content != c.want.Content {
		return ErrMismatch
	}
	return nil
}
