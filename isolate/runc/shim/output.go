//go:build cgo

package shim

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// output opens the file for one of the command's output streams, and makes the command's user its owner.
func output(path string, task *state.Task) (*os.File, error) {
	if path == "" {
		return os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	}
	f, err := openOutput(path, cmp.Or(task.Outer, filepath.Dir(path)))
	if err != nil {
		return nil, err
	}
	if err := f.Chown(task.UID, task.GID); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// output opens an output file through an ID-mapped mount, so that the container can reopen the file as /dev/stdout.
func (c *container) output(path string) (*os.File, error) {
	f, err := output(path, c.task)
	if err != nil || path == "" || c.users == nil {
		return f, err
	}
	defer f.Close()
	tree, err := state.CopyMount(int(f.Fd()), state.Mount{Source: path, Write: true}, c.users)
	if err != nil {
		return nil, err
	}
	defer unix.Close(tree)
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", tree), os.O_WRONLY|os.O_APPEND, 0)
}

// openOutput opens a regular file below dir for appending. A fetched archive or another task may have put something
// else at that path. A symlink is rejected because it could lead to a host file, and a FIFO because opening it could
// block.
func openOutput(path, dir string) (*os.File, error) {
	below, err := filepath.Rel(dir, path)
	if err != nil {
		return nil, err
	}
	root, err := openPath(unix.AT_FDCWD, dir, 0)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	fd, err := unix.Openat2(int(root.Fd()), below, &unix.OpenHow{
		Flags:   unix.O_CREAT | unix.O_WRONLY | unix.O_APPEND | unix.O_NONBLOCK | unix.O_NOCTTY | unix.O_CLOEXEC,
		Mode:    0o644,
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS,
	})
	if err != nil {
		return nil, &os.PathError{Op: "open output (must be a regular file with one link)", Path: path, Err: err}
	}
	var s unix.Stat_t
	if err = unix.Fstat(fd, &s); err == nil {
		err = unix.SetNonblock(fd, false)
	}
	if err == nil && s.Mode&unix.S_IFMT != unix.S_IFREG {
		err = fmt.Errorf("output %s: not a regular file", path)
	}
	if err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), path), nil
}
