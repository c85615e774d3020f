package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"muster/node/volumes/tree"
)

// Digests tell whether a tree is damaged, and its file list tells where. The list splits the digests by file:
//
//	header {make {write} end} commit
//
// The header has the Digests. A make frame has an entry's path, size and metadata digest, and a write frame has the
// number and the digest of a chunk.

// listedFile is an entry of a file list.
type listedFile struct {
	path     string
	size     int64
	metadata uint64
	chunks   map[int64]uint64 // by number; those that hold only zeros are absent
}

func newListedFile(e tree.Entry) *listedFile {
	var d metadataDigest
	d.add(e)
	return &listedFile{path: e.Path, size: e.Size, metadata: d.sum, chunks: map[int64]uint64{}}
}

func (f *listedFile) setChunk(r record) error {
	delete(f.chunks, r.chunk)
	if digest := r.digest(); digest != 0 {
		f.chunks[r.chunk] = digest
	}
	return nil
}

// update takes the chunks from an earlier version of the file, and reads those that were written or cut off since.
func (f *listedFile) update(found *tree.WalkEntry, old *listedFile, written map[int64]bool) error {
	f.chunks = old.chunks
	maps.DeleteFunc(f.chunks, func(n int64, _ uint64) bool { return n*chunkSize >= f.size })

	changed := slices.Sorted(maps.Keys(written))
	if last := min(f.size, old.size) / chunkSize; f.size != old.size && !written[last] {
		changed = append(changed, last)
	}
	changed = slices.DeleteFunc(changed, func(n int64) bool { return n*chunkSize >= f.size })
	if len(changed) == 0 {
		return nil
	}

	content, err := found.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	buffer := buffers.Get().(*[chunkSize]byte)
	defer buffers.Put(buffer)
	for _, n := range changed {
		c := &chunk{offset: n * chunkSize, data: buffer[:min(chunkSize, f.size-n*chunkSize)]}
		c.read(content)
		if c.err != nil {
			return c.err
		}
		if err := f.setChunk(chunkRecord(f.path, c)); err != nil {
			return err
		}
	}
	return nil
}

func (f *listedFile) writeTo(w *frameWriter) error {
	if err := w.write(makeFrame, appendNumbers(appendTexts(nil, f.path), f.size, int64(f.metadata))); err != nil {
		return err
	}
	for n, digest := range f.chunks {
		if err := w.write(writeFrame, appendNumbers(nil, n, int64(digest))); err != nil {
			return err
		}
	}
	return w.write(endFrame, nil)
}

// FileList reads a file list once, in the order of tree.Walk. The zero value is an empty list.
type FileList struct {
	Digests Digests // of the tree that it describes

	in   *frameReader
	next *listedFile // nil at the end
}

// OpenFileList reads the start of a list that WriteFileList has written.
func OpenFileList(in io.Reader) (*FileList, error) {
	l := &FileList{in: newFrameReader(in)}
	if err := l.in.readJSON(headerFrame, &l.Digests); err != nil {
		return nil, err
	}
	return l, l.advance()
}

func (l *FileList) advance() error {
	l.next = nil
	kind, payload, err := l.in.read()
	if err != nil || kind == commitFrame {
		return err
	}

	f := fields{rest: payload}
	l.next = &listedFile{path: f.text(), size: f.number(), metadata: uint64(f.number()), chunks: map[int64]uint64{}}
	if kind != makeFrame || f.err != nil || l.next.size < 0 {
		return ErrDamaged
	}
	return l.in.readUntilEnd(func(_ byte, payload []byte) error {
		f := fields{rest: payload}
		n := f.number()
		l.next.chunks[n] = uint64(f.number())
		return f.err
	})
}

// seek returns the entry with a path, or nil. It calls skipped for each entry before it.
func (l *FileList) seek(path string, skipped func(*listedFile)) (*listedFile, error) {
	for l.next != nil && tree.ComparePaths(l.next.path, path) <= 0 {
		f := l.next
		if err := l.advance(); err != nil {
			return nil, err
		}
		if f.path == path {
			return f, nil
		}
		skipped(f)
	}
	return nil, nil
}

// WrittenChunks has the numbers of the chunks that a pass has written to one tree, by path.
type WrittenChunks map[string]map[int64]bool

// WrittenChunks returns the chunks that the journal writes to each of its trees.
func (j Journal) WrittenChunks(trees int) ([]WrittenChunks, error) {
	all := make([]WrittenChunks, trees)
	for n := range all {
		all[n] = WrittenChunks{}
	}

	in := j.framesAt(j.start)
	_, err := in.readRounds(trees, func(n int) error {
		var path string
		return in.readChanges(func(c change) error {
			switch c.kind {
			case makeFrame:
				path = c.entry.Path
			case writeFrame, zeroFrame:
				if all[n][path] == nil {
					all[n][path] = map[int64]bool{}
				}
				all[n][path][c.extent.Offset/chunkSize] = true
				all[n][path][(c.extent.Offset+c.extent.Length-1)/chunkSize] = true
			}
			return nil
		})
	})
	return all, err
}

// WriteFileList writes the replica's file list. Of the files in the previous list, it reads only the written chunks.
// The error is ErrMismatch unless the list adds up to the replica's digests, so wrong arguments cause no wrong list.
func (r *Replica) WriteFileList(ctx context.Context, out io.Writer, previous *FileList, written WrittenChunks) error {
	w := newFrameWriter(out)
	if err := w.sendJSON(headerFrame, r.Digests); err != nil {
		return err
	}

	sum := r.NewChecker()
	if err := tree.Walk(ctx, r.Root, func(found *tree.WalkEntry) error {
		old, err := previous.seek(found.Path, func(*listedFile) {})
		if err != nil {
			return err
		}
		f := newListedFile(found.Entry)
		if old != nil {
			err = f.update(found, old, written[f.path])
		} else {
			err = hashContent(ctx, found, f.setChunk)
		}
		if err != nil {
			return err
		}

		sum.AddEntry(&found.Entry)
		for _, digest := range f.chunks {
			sum.content += digest
		}
		return f.writeTo(w)
	}); err != nil {
		return err
	}
	if err := sum.Finish(); err != nil {
		return err
	}
	return w.sendJSON(commitFrame, nil)
}

// Compare reads a tree, and calls report for each entry that differs from the list. problem completes a sentence that
// begins with the path.
func (l *FileList) Compare(ctx context.Context, root *os.File, report func(path, problem string)) error {
	missing := func(f *listedFile) { report(f.path, "is missing") }
	err := tree.Walk(ctx, root, func(found *tree.WalkEntry) error {
		want, err := l.seek(found.Path, missing)
		if err != nil {
			return err
		}
		if problem := describeDifference(ctx, found, want); problem != "" {
			report(found.Path, problem)
		}
		return context.Cause(ctx)
	})
	for err == nil && l.next != nil {
		missing(l.next)
		err = l.advance()
	}
	return err
}

// describeDifference returns "" if an entry is as listed. want is nil if it is not listed.
func describeDifference(ctx context.Context, found *tree.WalkEntry, want *listedFile) string {
	got := newListedFile(found.Entry)
	switch {
	case want == nil:
		return "was added"
	case got.size != want.size:
		return fmt.Sprintf("has %d bytes instead of %d", got.size, want.size)
	case got.metadata != want.metadata:
		return "has the wrong type, owner or attributes"
	}

	if err := hashContent(ctx, found, got.setChunk); err != nil {
		return fmt.Sprintf("is unreadable (%v)", cmp.Or(errors.Unwrap(err), err)) // without the path
	}
	if !maps.Equal(got.chunks, want.chunks) {
		return "has the wrong content"
	}
	return ""
}
