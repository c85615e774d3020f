package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another shim holds the container's lock.
var ErrLocked = errors.New("another shim holds the container's lock")

// Lock locks a container before its shim is started. The lock belongs to the open file, which the driver passes to the
// shim. There is thus no moment at which neither process holds the lock.
func (d Dir) Lock() (*os.File, error) {
	f, err := os.OpenFile(d.path("lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, ErrLocked
		}
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	// Discard the previous holder's PID. A new file is not truncated, because ext4 would then write it to disk on close.
	// Linux: Documentation/admin-guide/ext4.rst, auto_da_alloc.
	info, err := f.Stat()
	if err == nil && info.Size() > 0 {
		err = f.Truncate(0)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// WriteShimPID writes the PID of the container's shim to the lock file. A concurrent reader sees either the old or the
// new PID. The shim must keep the lock file open for as long as it lives.
func WriteShimPID(lock *os.File, pid int) error {
	_, err := lock.WriteAt(fmt.Appendf(nil, "%-8d", pid), 0)
	return err
}

// Processes returns the recorded PIDs of a container's shim and first process. The processes may have exited.
func (d Dir) Processes() (pids []int) {
	if text, err := os.ReadFile(d.path("lock")); err == nil {
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			pids = append(pids, pid)
		}
	}
	if s, err := d.ReadStart(); err == nil && s != nil {
		pids = append(pids, s.PID)
	}
	return pids
}

// Shim is a handle to the running shim of a container.
type Shim struct {
	PID  int
	File *os.File // pidfd, which becomes readable when the shim exits
}

// Shim returns the container's running shim, or nil if there is none. It opens a pidfd for the recorded PID, and then
// checks that the lock is still held. That proves that the PID still belongs to the shim.
func (d Dir) Shim() (*Shim, error) {
	f, err := os.Open(d.path("lock"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for deadline := time.Now().Add(5 * time.Second); ; {
		var buf [16]byte
		n, _ := f.ReadAt(buf[:], 0) // io.EOF is expected, because the file is shorter than buf
		fd := -1
		pid, err := strconv.Atoi(strings.TrimSpace(string(buf[:n])))
		if err == nil {
			if fd, err = unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK); err != nil {
				fd = -1 // the process has exited; the next iteration may find a new lock holder
			}
		}
		locked := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
		switch {
		case locked == nil: // the lock is free
			if fd >= 0 {
				unix.Close(fd)
			}
			return nil, nil
		case fd >= 0:
			return &Shim{PID: pid, File: os.NewFile(uintptr(fd), "pidfd")}, nil
		case !errors.Is(locked, unix.EWOULDBLOCK):
			return nil, fmt.Errorf("lock %s: %w", f.Name(), locked)
		case time.Now().After(deadline):
			return nil, fmt.Errorf("shim of %s: holds the lock, but has not recorded its identity", d)
		}
		// The shim has just started and is about to write its PID.
		time.Sleep(200 * time.Microsecond)
	}
}
