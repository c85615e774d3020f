package tree

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/nesting"
)

// WalkEntry is an entry that Walk has found. It is valid only during the call that receives it.
type WalkEntry struct {
	Entry
	Inode     uint64
	Changed   Time  // st_ctime
	Allocated int64 // bytes on disk
	Linked    bool  // later entries may be hard links to this one

	fd int // an O_PATH descriptor
}

// Open opens a regular file for reading. It opens the inode that Walk has examined, even if the name now refers to
// something else.
func (f *WalkEntry) Open() (*os.File, error) {
	name := fmt.Sprintf("/proc/self/fd/%d", f.fd)
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NOATIME, 0)
	if errors.Is(err, unix.EPERM) { // O_NOATIME is only for root and the file's owner
		fd, err = unix.Open(name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return nil, pathError("open", f.Path, err)
	}
	return os.NewFile(uintptr(fd), f.Path), nil
}

// FileSystem returns the type of the entry's file system, such as unix.XFS_SUPER_MAGIC, or 0 if it is unknown.
func (f *WalkEntry) FileSystem() uint32 {
	var system unix.Statfs_t
	if f.Link != "" || unix.Fstatfs(f.fd, &system) != nil {
		return 0
	}
	return uint32(system.Type)
}

func pathError(operation, path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %.200q: %w", operation, path, err)
}

// Walk calls visit for the open directory root and everything below it. It visits a directory before its entries, and
// the entries in the order of their names. It skips entries that vanish during the walk.
func Walk(ctx context.Context, root *os.File, visit func(*WalkEntry) error) error {
	return WalkWithShortcut(ctx, root, nil, visit)
}

// A Shortcut gets a regular file with one name before the walk opens it. The entry lacks its extended attributes, and
// cannot be opened. If the Shortcut has handled the file, it is not visited, and costs one system call instead of four.
type Shortcut func(*WalkEntry) (handled bool, err error)

// WalkWithShortcut is like Walk for callers that need only the status of most files. shortcut may be nil.
func WalkWithShortcut(ctx context.Context, root *os.File, shortcut Shortcut, visit func(*WalkEntry) error) error {
	w := walker{shortcut: shortcut, visit: visit, links: map[[2]uint64]string{}}
	return w.walk(ctx, int(root.Fd()), ".", Root, 0)
}

type walker struct {
	shortcut Shortcut
	visit    func(*WalkEntry) error
	links    map[[2]uint64]string // the first path of each file that has several names, by device and inode
}

func (w *walker) walk(ctx context.Context, dir int, name, at string, depth int) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if depth > nesting.MaxDepth { // each parent stays open
		return pathError("read", at, nesting.ErrTooDeep)
	}
	if handled, err := w.tryShortcut(dir, name, at); handled || err != nil {
		return err
	}

	fd, err := unix.Openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	var f *WalkEntry
	if err == nil {
		defer unix.Close(fd)
		f, err = w.examine(dir, fd, name, at)
	}
	if errors.Is(err, unix.ENOENT) && depth > 0 {
		return nil
	}
	if err != nil {
		return pathError("read", at, err)
	}
	if err := w.visit(f); err != nil || f.Type() != unix.S_IFDIR {
		return err
	}
	names, err := list(fd)
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return pathError("list", at, err)
	}
	for _, child := range names {
		if err := w.walk(ctx, fd, child, path.Join(at, child), depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) tryShortcut(dir int, name, at string) (handled bool, _ error) {
	if w.shortcut == nil {
		return false, nil
	}
	var st unix.Stat_t
	err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW)
	if err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG || st.Nlink != 1 { // opening the entry reports the error
		return false, nil
	}
	return w.shortcut(entryOf(&st, at, -1))
}

// entryOf returns what the status of an entry tells about it.
func entryOf(st *unix.Stat_t, at string, fd int) *WalkEntry {
	f := &WalkEntry{Inode: st.Ino, Changed: timeOf(st.Ctim), Allocated: st.Blocks * 512, fd: fd, Entry: Entry{
		Path: at, Mode: st.Mode, UID: st.Uid, GID: st.Gid, Modified: timeOf(st.Mtim), Accessed: timeOf(st.Atim),
	}}
	switch f.Type() {
	case unix.S_IFREG:
		f.Size = st.Size
	case unix.S_IFCHR, unix.S_IFBLK:
		f.Device = st.Rdev
	}
	return f
}

func (w *walker) examine(dir, fd int, name, at string) (*WalkEntry, error) {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, err
	}
	inode := [2]uint64{st.Dev, st.Ino}
	linked := st.Nlink > 1 && st.Mode&unix.S_IFMT != unix.S_IFDIR
	if first, seen := w.links[inode]; linked && seen {
		return &WalkEntry{Path: at, Link: first}, nil
	}
	f := entryOf(&st, at, fd)
	if f.Type() == unix.S_IFLNK {
		target := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(fd, "", target)
		if err != nil {
			return nil, err
		}
		f.Target = string(target[:n])
	}
	var err error
	if f.Xattrs, err = readXattrs(dir, name, at); err == nil && linked {
		w.links[inode], f.Linked = at, true
	}
	if f.Type() != unix.S_IFREG && f.Type() != unix.S_IFDIR { // user attributes are of a file that took its name
		maps.DeleteFunc(f.Xattrs, func(attribute, _ string) bool { return strings.HasPrefix(attribute, "user.") })
	}
	return f, err
}

// list returns the sorted names in a directory.
func list(dir int) ([]string, error) {
	fd, err := unix.Openat(dir, ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	d := os.NewFile(uintptr(fd), ".")
	defer d.Close()
	names, err := d.Readdirnames(-1)
	slices.Sort(names)
	return names, err
}

// Usage returns the disk space that the files in a tree occupy, in bytes.
func Usage(ctx context.Context, root *os.File) (bytes int64, err error) {
	add := func(f *WalkEntry) error {
		bytes += min(f.Allocated, f.Size)
		return nil
	}
	err = WalkWithShortcut(ctx, root, func(f *WalkEntry) (bool, error) { return true, add(f) }, add)
	return bytes, err
}
