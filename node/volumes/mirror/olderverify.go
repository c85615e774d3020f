package mirror

import (
	"cmp"
	"context"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// readBack rebuilds the index of the copy from the file system. It reads all metadata, all new files, and the written
// parts of the other files. The rest of their content was read back after an earlier pass.
func (r *Receiver) readBack(ctx context.Context, written map[string][]extent) error {
	next := make(index, len(r.copied))
	err := tree.Walk(ctx, r.tree.Root, func(found *tree.WalkEntry) error {
		f, old := &file{Entry: found.Entry, inode: found.Inode}, r.copied[found.Path]
		if next[f.Path] = f; f.Type() != unix.S_IFREG {
			return nil
		}
		known := old != nil && old.Type() == unix.S_IFREG && old.inode == f.inode
		if known && len(written[f.Path]) == 0 {
			f.Blocks = old.Blocks
			return nil
		}
		content, err := found.Open()
		if err != nil {
			return err
		}
		defer content.Close()
		if known {
			return r.rehash(ctx, content, f, old.Blocks, written[f.Path])
		}
		return readChunks(ctx, content, f.Size, r.blockSize, func(c *chunk) error {
			f.Blocks = append(f.Blocks, c.blocks...)
			return nil
		})
	})
	r.copied = next
	return err
}

// rehash sets f.Blocks from the old blocks and the current content of the written extents.
func (r *Receiver) rehash(ctx context.Context, content *os.File, f *file, old []block, written []extent) error {
	buffer := buffers.Get().(*[chunkSize]byte)
	defer buffers.Put(buffer)
	f.Blocks = make([]block, 0, len(old))
	done := int64(0) // f.Blocks is complete up to this offset
	keepOldUntil := func(offset int64) {
		for ; len(old) > 0 && old[0].Number*r.blockSize < offset; old = old[1:] {
			if old[0].Number*r.blockSize >= done {
				f.Blocks = append(f.Blocks, old[0])
			}
		}
		done = max(done, offset)
	}
	slices.SortFunc(written, func(a, b extent) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, x := range written {
		keepOldUntil(x.Offset - x.Offset%r.blockSize)
		for end := min(((x.Offset+x.Length-1)/r.blockSize+1)*r.blockSize, f.Size); done < end; {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			c := chunk{offset: done, data: buffer[:min(chunkSize, end-done)]}
			if c.read(content, r.blockSize); c.err != nil {
				return c.err
			}
			f.Blocks, done = append(f.Blocks, c.blocks...), done+int64(len(c.data))
		}
	}
	keepOldUntil(f.Size)
	return nil
}
