package tree

import (
	"errors"
	"maps"
	"os"
	"path"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/nesting"
)

// Writer modifies a tree that nothing else is modifying. It rejects paths that leave the tree or pass through a
// symbolic link.
type Writer struct{ Root *os.File }

var errPath = errors.New("not a path inside the volume")

// in calls do with the open parent directory of a path and the path's last component.
func (w Writer) in(operation, at string, do func(dir int, name string) error) error {
	dir := int(w.Root.Fd())
	if at == Root {
		return pathError(operation, at, do(dir, "."))
	}
	if err := nesting.CheckPath(at); err != nil {
		return pathError(operation, at, err)
	}
	names := strings.Split(at, "/")
	if path.Clean(at) != at || names[0] == "" || names[0] == ".." {
		return pathError(operation, at, errPath)
	}
	for _, name := range names[:len(names)-1] {
		next, err := unix.Openat(dir, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return pathError(operation, at, err)
		}
		defer unix.Close(next)
		dir = next
	}
	return pathError(operation, at, do(dir, names[len(names)-1]))
}

// Remove removes an entry and everything below it. A missing entry is not an error.
func (w Writer) Remove(at string) error {
	if err := w.in("remove", at, remove); !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENOTDIR) {
		return err
	}
	return nil
}

func remove(dir int, name string) error {
	if name == "." {
		return errPath
	}
	return os.RemoveAll(procPath(dir, name)) // does not follow symbolic links
}

// Create creates an entry, and replaces whatever is at its path. It keeps an existing directory or regular file if the
// entry has the same type. The caller must then write the content and call SetMetadata.
func (w Writer) Create(e *Entry) error {
	return w.in("create", e.Path, func(dir int, name string) error {
		var st unix.Stat_t
		exists := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil
		switch {
		case e.Link != "":
			return w.in("link to", e.Link, func(firstDir int, first string) error {
				var want unix.Stat_t
				err := unix.Fstatat(firstDir, first, &want, unix.AT_SYMLINK_NOFOLLOW)
				if err != nil || exists && st.Ino == want.Ino {
					return err
				}
				if err := remove(dir, name); err != nil {
					return err
				}
				return unix.Linkat(firstDir, first, dir, name, 0)
			})
		case exists && st.Mode&unix.S_IFMT == e.Type() && (e.Type() == unix.S_IFDIR || e.Type() == unix.S_IFREG):
			return nil
		case exists:
			if err := remove(dir, name); err != nil {
				return err
			}
		}
		switch e.Type() {
		case unix.S_IFDIR:
			return unix.Mkdirat(dir, name, 0o700)
		case unix.S_IFLNK:
			return unix.Symlinkat(e.Target, dir, name)
		}
		return unix.Mknodat(dir, name, e.Type()|0o600, int(e.Device))
	})
}

// CreateFile is Create followed by Open, for a regular file. It takes fewer system calls if the file is new.
func (w Writer) CreateFile(e *Entry) (f *os.File, err error) {
	err = w.in("create", e.Path, func(dir int, name string) error {
		fd, err := unix.Openat(dir, name, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600) // follows no link
		if err == nil {
			f = os.NewFile(uintptr(fd), e.Path)
		}
		return err
	})
	if !errors.Is(err, unix.EEXIST) {
		return f, err
	}

	if err := w.Create(e); err != nil {
		return nil, err
	}
	return w.Open(e.Path)
}

// Open opens a regular file for writing and reading back.
func (w Writer) Open(at string) (f *os.File, err error) {
	err = w.in("open", at, func(dir int, name string) error {
		var st unix.Stat_t
		if err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
		if st.Mode&unix.S_IFMT != unix.S_IFREG {
			return errors.New("not a regular file")
		}
		fd, err := unix.Openat(dir, name, unix.O_RDWR|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err == nil {
			f = os.NewFile(uintptr(fd), at)
		}
		return err
	})
	return f, err
}

// SetMetadata sets an entry's owner, extended attributes, permissions and times, where they differ. It reports whether
// it changed anything.
func (w Writer) SetMetadata(e *Entry) (changed bool, err error) {
	if e.Link != "" {
		return false, nil
	}
	err = w.in("set the attributes of", e.Path, func(dir int, name string) error {
		var st unix.Stat_t
		if err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
		if st.Mode&unix.S_IFMT != e.Type() { // chmod would follow a symbolic link
			return errors.New("it has been replaced by a file of another type")
		}
		xattrs, err := readXattrs(dir, name, e.Path)
		changed = st.Uid != e.UID || st.Gid != e.GID || st.Mode != e.Mode || timeOf(st.Mtim) != e.Modified ||
			!maps.Equal(xattrs, e.Xattrs)
		if err != nil || !changed {
			return err
		}
		return setMetadata(dir, name, e, xattrs)
	})
	return changed, err
}

// setMetadata changes the owner first, because that clears file capabilities and the set-user-ID bit.
func setMetadata(dir int, name string, e *Entry, oldXattrs map[string]string) error {
	if err := unix.Fchownat(dir, name, int(e.UID), int(e.GID), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	for attribute := range oldXattrs {
		if _, wanted := e.Xattrs[attribute]; !wanted {
			if err := unix.Lremovexattr(procPath(dir, name), attribute); err != nil && !errors.Is(err, unix.ENODATA) {
				return pathError("remove", attribute, err)
			}
		}
	}
	for attribute, value := range e.Xattrs {
		if !belongsToHost(e.Path, attribute) {
			if err := unix.Lsetxattr(procPath(dir, name), attribute, []byte(value), 0); err != nil {
				return pathError("set", attribute, err)
			}
		}
	}
	if e.Type() != unix.S_IFLNK {
		if err := unix.Fchmodat(dir, name, e.Mode&0o7777, 0); err != nil {
			return err
		}
	}
	accessed, err1 := unix.TimeToTimespec(time.Unix(e.Accessed.Sec, e.Accessed.Nsec))
	modified, err2 := unix.TimeToTimespec(time.Unix(e.Modified.Sec, e.Modified.Nsec))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	return unix.UtimesNanoAt(dir, name, []unix.Timespec{accessed, modified}, unix.AT_SYMLINK_NOFOLLOW)
}

// Sync flushes a regular file or a directory to disk. It ignores missing entries and other types of files.
func (w Writer) Sync(at string) error {
	err := w.in("sync", at, func(dir int, name string) error {
		var st unix.Stat_t
		err := unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW)
		if kind := st.Mode & unix.S_IFMT; err != nil || kind != unix.S_IFREG && kind != unix.S_IFDIR {
			return err
		}
		fd, err := unix.Openat(dir, name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return unix.Fsync(fd)
	})
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	return err
}

// SyncAll flushes the whole file system that holds the tree.
func (w Writer) SyncAll() error { return pathError("sync", Root, unix.Syncfs(int(w.Root.Fd()))) }

// Clear removes everything in the tree.
func (w Writer) Clear() error {
	names, err := list(int(w.Root.Fd()))
	for _, name := range names {
		err = errors.Join(err, w.Remove(name))
	}
	return err
}
