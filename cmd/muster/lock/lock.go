package lock

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// BusyError means that another process holds the lock on a node directory.
type BusyError struct {
	dir string
	PID int // 0 if unknown
}

func (e BusyError) Error() string {
	return fmt.Sprintf("a daemon is already running in %s (process %d): stop it first", e.dir, e.PID)
}

// Dir locks a node directory exclusively and writes this process's ID to the lock file. The kernel releases the lock
// when the process exits for any reason. A read-only or full disk can be locked too, but keeps no process ID.
func Dir(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("failed to create the node directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	readOnly := errors.Is(err, unix.EROFS)
	if readOnly {
		f, err = os.Open(filepath.Join(dir, "lock"))
	}
	if err != nil {
		return nil, fmt.Errorf("failed to open the lock file: %w", err)
	}
	err = acquire(f)
	if errors.Is(err, unix.EWOULDBLOCK) {
		defer f.Close()
		return nil, BusyError{dir, holder(f)}
	}
	if err == nil && !readOnly {
		err = f.Truncate(0)
	}
	if err == nil && !readOnly {
		_, err = fmt.Fprintln(f, os.Getpid())
	}
	if err != nil && !errors.Is(err, unix.ENOSPC) {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	return func() { f.Close() }, nil
}

// orphanedLockTimeout is how long to wait for the lock after the daemon that held it was killed. If the daemon was
// forking at that moment, its child keeps the lock until it calls exec.
const orphanedLockTimeout = 2 * time.Second

// acquire locks f. It retries only if the process that took the lock no longer exists.
func acquire(f *os.File) error {
	for end := time.Now().Add(orphanedLockTimeout); ; time.Sleep(10 * time.Millisecond) {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if pid := holder(f); !errors.Is(err, unix.EWOULDBLOCK) || time.Now().After(end) || pid == 0 || unix.Kill(pid, 0) != unix.ESRCH {
			return err
		}
	}
}

// CheckUnlocked returns a BusyError if another process holds the lock on a node directory. It writes nothing, so it
// works on a disk that rejects writes.
func CheckUnlocked(dir string) error {
	f, err := os.Open(filepath.Join(dir, "lock"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("failed to open the lock file: %w", err)
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return BusyError{dir, holder(f)}
	}
	return err
}

// holder returns the process ID in the lock file, or 0 if it has not been written yet.
func holder(f *os.File) (pid int) {
	_, _ = fmt.Fscan(io.NewSectionReader(f, 0, 32), &pid)
	return pid
}
