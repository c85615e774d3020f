package state

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// cgroupLocks holds reader/writer locks on cgroups that several daemons may share. A daemon takes a shared lock to
// start a container in a cgroup, and an exclusive lock to remove the cgroup. Each lock is a byte-range lock on one byte
// of the root cgroup.procs file. Unprivileged users cannot block container starts, because an exclusive lock requires
// write access to that file.
type cgroupLocks struct{ *os.File }

func openCgroupLocks(roots map[string]string, mode int) (cgroupLocks, error) {
	f, err := os.OpenFile(filepath.Join(cpuRoot(roots), "cgroup.procs"), mode, 0)
	if err != nil {
		return cgroupLocks{}, fmt.Errorf("lock cgroups: %w", err)
	}
	return cgroupLocks{f}, nil
}

// lockShared prevents other daemons from removing a cgroup and its ancestors until the locks are closed.
func (c cgroupLocks) lockShared(cgroup string) error {
	for at := cgroup; at != "/"; at = filepath.Dir(at) {
		if err := c.lock(at, unix.F_RDLCK, unix.F_OFD_SETLKW); err != nil {
			return fmt.Errorf("lock cgroup %s: %w", at, err)
		}
	}
	return nil
}

// tryLockExclusive tries to lock a cgroup exclusively. It returns false if another daemon is using the cgroup. After a
// success, no other daemon can use the cgroup until the locks are closed.
func (c cgroupLocks) tryLockExclusive(cgroup string) (bool, error) {
	err := c.lock(cgroup, unix.F_WRLCK, unix.F_OFD_SETLK)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	return err == nil, err
}

func (c cgroupLocks) lock(cgroup string, kind int16, command int) error {
	h := fnv.New64a()
	_, _ = io.WriteString(h, cgroup) // writing to a hash never fails
	for {
		err := unix.FcntlFlock(c.Fd(), command, &unix.Flock_t{Type: kind, Start: int64(h.Sum64() >> 2), Len: 1})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
