package image

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// copyUp copies a file of a lower layer, with its attributes, to a path in this layer that does not exist yet.
func (l *overlayLayer) copyUp(from, to string) error {
	var st unix.Stat_t
	if err := unix.Lstat(from, &st); err != nil {
		return err
	}
	if _, err := l.admit(&tar.Header{Typeflag: tar.TypeReg, Size: st.Size}); err != nil {
		return err
	}
	l.size += st.Size
	if err := copyContent(from, to, &st); err != nil {
		return err
	}
	// The owner is set first, because that clears file capabilities and the set-user-ID bit.
	err := errors.Join(os.Lchown(to, int(st.Uid), int(st.Gid)), copyXattrs(from, to))
	if err == nil && st.Mode&unix.S_IFMT != unix.S_IFLNK { // chmod would follow the link
		err = unix.Chmod(to, st.Mode&0o7777)
	}
	if err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, to, []unix.Timespec{st.Atim, st.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
}

func copyContent(from, to string, st *unix.Stat_t) error {
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case unix.S_IFREG:
		in, err := os.Open(from)
		if err != nil {
			return err
		}
		defer in.Close()
		out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		return errors.Join(err, out.Close())
	}
	return unix.Mknod(to, st.Mode, int(st.Rdev)) // fails for a directory
}

func copyXattrs(from, to string) error {
	buffer := make([]byte, 64<<10) // Linux's limit, both for the list of names and for a value
	n, err := unix.Llistxattr(from, buffer)
	if n == 0 || errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	if err != nil {
		return err
	}
	for name := range strings.SplitSeq(string(buffer[:n-1]), "\x00") {
		size, err := unix.Lgetxattr(from, name, buffer)
		if err == nil {
			err = unix.Lsetxattr(to, name, buffer[:size], 0)
		}
		if err != nil && !errors.Is(err, unix.ENOTSUP) {
			return err
		}
	}
	return nil
}
