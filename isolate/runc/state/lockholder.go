package state

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// holdsLock reports whether a process holds a lock on the given file.
func holdsLock(pid int, lock fs.FileInfo) (bool, error) {
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fdinfo", pid))
	for _, fd := range descriptors {
		// Only stat locked files, because others may be on a disk that hangs.
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%s", pid, fd.Name()))
		if err == nil && bytes.Contains(text, []byte("FLOCK")) {
			var file fs.FileInfo
			if file, err = os.Stat(fmt.Sprintf("/proc/%d/fd/%s", pid, fd.Name())); err == nil && os.SameFile(file, lock) {
				return true, nil
			}
		}
		if errors.Is(err, fs.ErrPermission) {
			return false, err
		}
	}
	return false, err
}

// RepairLock corrects a damaged PID in the lock file of a running container. Destroying the container would otherwise
// fail, or kill an unrelated process.
func (d Dir) RepairLock() error {
	text, err := os.ReadFile(d.path("lock"))
	lock, statErr := os.Stat(d.path("lock"))
	if err != nil || statErr != nil {
		return nil // Shim reports the error
	}
	recorded, _ := strconv.Atoi(string(bytes.TrimSpace(text))) // 0 holds no lock
	if held, err := holdsLock(recorded, lock); held || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	started, err := d.ReadStart()
	if err != nil || started == nil { // a starter writes its own PID
		return err
	}
	f, err := os.OpenFile(d.path("lock"), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil { // the shim has exited
		return nil
	}
	processes, err := os.ReadDir("/proc")
	for _, p := range processes {
		pid, _ := strconv.Atoi(p.Name())
		if held, _ := holdsLock(pid, lock); held { // processes may exit during the search
			return WriteShimPID(f, pid)
		}
	}
	return err
}
