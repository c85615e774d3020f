package mirror

import (
	"cmp"
	"context"
	"os"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

const (
	minCloneSize = chunkSize // a smaller file is read faster than it is cloned
	maxClones    = 1000      // for each tree; each is an open file
)

// clone has the content that a file had during the freeze. It has no name, so it disappears with the process.
type clone struct {
	tree.Entry
	content *os.File
}

// cloner postpones the reading of one tree's large files until after the freeze.
type cloner struct {
	Scratch
	clones []clone
	bytes  int64
}

func isCloneable(found *tree.WalkEntry) bool {
	if found.Size < minCloneSize {
		return false
	}
	system := found.FileSystem()
	return system == unix.XFS_SUPER_MAGIC || system == unix.BTRFS_SUPER_MAGIC
}

// add reports whether it has cloned a file. Otherwise the caller must read the file, which also reports a disk error.
//
// While a clone exists, each write to the original takes new space. add therefore requires free space for an eighth of
// the cloned data.
func (c *cloner) add(found *tree.WalkEntry, original *os.File) bool {
	if c.Dir == "" || len(c.clones) == maxClones || !isCloneable(found) || c.CheckSpace((c.bytes+found.Size)/8) != nil {
		return false
	}
	content, err := os.OpenFile(c.Dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return false
	}
	if unix.IoctlFileClone(int(content.Fd()), int(original.Fd())) != nil { // XFS may have been formatted without reflinks
		content.Close()
		return false
	}
	c.clones, c.bytes = append(c.clones, clone{found.Entry, content}), c.bytes+found.Size
	return true
}

func (c *cloner) close() {
	for _, f := range c.clones {
		f.content.Close()
	}
	c.clones = nil
}

// runClones is a round that has only the content of cloned files. The round that has cloned them has sent their entries.
func (r *round) runClones(ctx context.Context, clones []clone) error {
	for _, f := range clones {
		for r.old.valid && r.old.compare(key{f.Path, 0}) < 0 {
			r.old.next()
		}
		r.open = []openEntry{{Entry: f.Entry}}
		if err := r.compareContent(ctx, &f.Entry, f.content); err != nil {
			return err
		}
	}
	if r.changed {
		r.send(endFrame, nil)
	}
	return cmp.Or(r.err, r.old.err)
}
