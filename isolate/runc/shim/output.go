//go:build cgo

package shim

import (
	"cmp"
	"errors"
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
	if task.Debug {
		return f, nil // the file may be its parent's, which has another user
	}
	if err := f.Chown(task.UID, task.GID); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// pipesOutput reports whether the keeper copies a container's output from pipes to the log files. Programs reopen
// /dev/stdout, which would truncate a regular file.
func pipesOutput(task *state.Task) bool {
	return (task.Root != nil || task.PipeOutput) && task.Terminal == nil && !task.Streams
}

// outputPipe is an output stream that the keeper copies.
type outputPipe struct {
	readEnd int // non-blocking
	log     *os.File
}

// pipeTo returns the write end of a new pipe for a log file, and takes ownership of that file.
func (c *container) pipeTo(log *os.File) (*os.File, error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		log.Close()
		return nil, fmt.Errorf("output pipe: %w", err)
	}
	c.pipes = append(c.pipes, outputPipe{ends[0], log})
	w := os.NewFile(uintptr(ends[1]), "output")
	if err := errors.Join(unix.SetNonblock(ends[0], true), allowReopening(w, c.task)); err != nil {
		w.Close()
		return nil, fmt.Errorf("output pipe: %w", err)
	}
	return w, nil
}

// allowReopening lets a container open a pipe through a path such as /dev/stdout, even after it has changed its user.
func allowReopening(pipe *os.File, task *state.Task) error {
	return errors.Join(pipe.Chmod(0o666), pipe.Chown(int(task.Users)+task.UID, int(task.Users)+task.GID))
}

// saveSetupOutput copies the output of a container that has failed to start, and so has no keeper.
func (c *container) saveSetupOutput() (err error) {
	for _, p := range c.pipes {
		text := make([]byte, 64<<10)
		if n, _ := unix.Read(p.readEnd, text); n > 0 { // it fails if the pipe is empty
			_, failed := p.log.Write(text[:n])
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (c *container) closePipes() {
	for _, p := range c.pipes {
		unix.Close(p.readEnd)
		p.log.Close()
	}
}

// output returns the container's end of an output stream. In a user namespace, a file is opened through an ID-mapped
// mount, so that the container can reopen it as /dev/stdout.
func (c *container) output(path string) (*os.File, error) {
	f, err := output(path, c.task)
	if err == nil && pipesOutput(c.task) {
		return c.pipeTo(f)
	}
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
