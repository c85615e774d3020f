package limitation

import (
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// maxDepth is how many directories below each other are looked into: a descriptor is
// held for each.
const maxDepth = 256

var errTooDeep = fmt.Errorf("directories are more than %d deep", maxDepth)

// usageOf is what a directory's files occupy, in bytes. It follows no link, stays on
// the directory's file system, and counts a file of several names once, and each as least
// bytes or more. With an error, what was found up to there. Not seen is a file that is open
// but has no name, and what is written and removed between two looks.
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

// usage sums what files occupy.
type usage struct {
	ctx    context.Context
	device uint64
	least  int64 // bytes that a file counts as
	total  int64
	bad    error // the first that could not be looked at
}

func (d *usage) add(dir *os.File, depth int) error {
	for d.ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		for _, name := range names {
			if err := d.entry(dir, name, depth); err != nil && d.bad == nil {
				d.bad = err
			}
		}
		if err != nil || len(names) == 0 {
			return d.bad // io.EOF, or the directory is gone
		}
	}
	return context.Cause(d.ctx)
}

func (d *usage) entry(dir *os.File, name string, depth int) error {
	var st unix.Stat_t
	err := unix.Fstatat(int(dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW)
	if err == unix.ENOENT || err == nil && st.Dev != d.device {
		return nil // gone meanwhile, or mounted there
	}
	if err != nil {
		return err
	}
	size := max(st.Blocks*512, d.least)
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		// Each of its names has a part: to remember those that were seen, of which a task can make
		// millions, would take memory without bound. None is elsewhere, since a task sees its directories as mounts.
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
