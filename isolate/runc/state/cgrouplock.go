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

// common locks cgroups in which several daemons may have containers: any number may be
// about to start some in one at a time, but who is to remove it must be alone with it. Each
// cgroup is a byte of a file that all have. The kernel lets nobody keep others out who may
// not write to that, so no user of the machine keeps containers from starting.
type common struct{ *os.File }

func openCommon(roots map[string]string, mode int) (common, error) {
	f, err := os.OpenFile(filepath.Join(cpuRoot(roots), "cgroup.procs"), mode, 0)
	if err != nil {
		return common{}, fmt.Errorf("lock cgroups: %w", err)
	}
	return common{f}, nil
}

// use keeps a cgroup and those above it from being removed until c is closed.
func (c common) use(cgroup string) error {
	for at := cgroup; at != "/"; at = filepath.Dir(at) {
		if err := c.lock(at, unix.F_RDLCK, unix.F_OFD_SETLKW); err != nil {
			return fmt.Errorf("lock cgroup %s: %w", at, err)
		}
	}
	return nil
}

// alone reports whether nobody uses a cgroup, nor can until c is closed.
func (c common) alone(cgroup string) (bool, error) {
	err := c.lock(cgroup, unix.F_WRLCK, unix.F_OFD_SETLK)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	return err == nil, err
}

func (c common) lock(cgroup string, kind int16, command int) error {
	h := fnv.New64a()
	_, _ = io.WriteString(h, cgroup) // a hash takes all
	for {
		err := unix.FcntlFlock(c.Fd(), command, &unix.Flock_t{Type: kind, Start: int64(h.Sum64() >> 2), Len: 1})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
