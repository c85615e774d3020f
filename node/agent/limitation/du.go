package limitation

import (
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// maxDepth is the maximum directory depth that is measured. Each level holds a file descriptor.
const maxDepth = 256

var errTooDeep = fmt.Errorf("directories are nested more than %d levels deep", maxDepth)

// Usage returns the number of bytes that the files under dir occupy.
func Usage(ctx context.Context, dir string) (int64, error) { return usageOf(ctx, dir, 0) }

// usageOf returns the number of bytes that the files under dir occupy. Each file counts as at least the given minimum
// size, and hard-linked files count once. Symbolic links and mount points are not followed. On error, usageOf returns
// the sum so far. It cannot see deleted files that are still open, or files that exist only between two measurements.
func usageOf(ctx context.Context, dir string, least int64) (int64, error) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	root := os.NewFile(uintptr(fd), dir)
	defer root.Close()
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return 0, err
	}
	d := usage{ctx: ctx, device: st.Dev, least: least, total: max(st.Blocks*512, least)}
	err = d.add(root, 1)
	return d.total, err
}

// usage accumulates the disk usage of a directory tree.
type usage struct {
	ctx      context.Context
	device   uint64
	least    int64 // minimum number of bytes counted per file
	total    int64
	firstErr error // first error encountered
}

func (d *usage) add(dir *os.File, depth int) error {
	for d.ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		for _, name := range names {
			if err := d.entry(dir, name, depth); err != nil && d.firstErr == nil {
				d.firstErr = err
			}
		}
		if err != nil || len(names) == 0 {
			return d.firstErr // io.EOF, or the directory is gone
		}
	}
	return context.Cause(d.ctx)
}

func (d *usage) entry(dir *os.File, name string, depth int) error {
	var st unix.Stat_t
	err := unix.Fstatat(int(dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW)
	if err == unix.ENOENT || err == nil && st.Dev != d.device {
		return nil // the entry was deleted in the meantime, or is a mount point
	}
	if err != nil {
		return err
	}
	size := max(st.Blocks*512, d.least)
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		// Divide a file's size equally among its hard links, so that the file counts once in total. Tracking visited
		// inodes instead would need unbounded memory, because a task can create millions of files. All links to a file
		// are inside this tree, because a task sees its directories as separate mounts and cannot link across them.
		d.total += size / max(int64(st.Nlink), 1)
		return nil
	}
	d.total += size
	if depth >= maxDepth {
		return errTooDeep
	}
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	sub := os.NewFile(uintptr(fd), name)
	defer sub.Close()
	return d.add(sub, depth+1)
}
