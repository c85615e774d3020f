package taskcgroup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"muster/isolate/runc/state"
)

// cgroup holds a task's cgroup directories by v1 controller. The key "" is the v2 hierarchy.
type cgroup map[string]string

// identity holds the inodes of a cgroup in the hierarchies that matter for measuring it. It changes when a directory is
// created, removed or replaced, and is zero if none exists.
type identity [3]uint64

func (c cgroup) identify() (id identity) {
	for i, hierarchy := range [len(id)]string{"", "cpu", "memory"} {
		if info, err := os.Stat(c[hierarchy]); err == nil && info.IsDir() {
			id[i] = info.Sys().(*syscall.Stat_t).Ino
		}
	}
	return id
}

// processes returns the PIDs in the cgroup and its descendants.
func (c cgroup) processes() (pids []int, err error) {
	err = filepath.WalkDir(cmp.Or(c["cpu"], c[""]), func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return ignoreGone(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		for word := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(word); err == nil && pid > 0 { // 0 is a process outside our PID namespace
				pids = append(pids, pid)
			}
		}
		return ignoreGone(err)
	})
	return pids, err
}

// lowerPriority makes the cgroup's current processes the first victims of the OOM killer. If idle is set, it also gives
// the cgroup the lowest CPU priority among its siblings. It skips an empty cgroup, because the executor may still be
// configuring it, and the kernel rejects a weight for an idle cgroup.
func (c cgroup) lowerPriority(idle bool) error {
	pids, err := c.processes()
	if len(pids) == 0 {
		return err
	}
	errs := []error{err}
	if idle {
		errs = append(errs, write(filepath.Join(cmp.Or(c["cpu"], c[""]), "cpu.idle"), "1"))
	}
	for _, pid := range pids {
		errs = append(errs, write(fmt.Sprintf("/proc/%d/oom_score_adj", pid), "1000"))
	}
	return errors.Join(errs...)
}

// limitCPU sets the CPU quota. It is at least 1 % of a CPU, which is the kernel's minimum.
func (c cgroup) limitCPU(cpus float64) error {
	const unlimited = 1 << 20 // more CPUs than any machine has; the kernel rejects huge quotas
	quota := int64(-1)
	if cpus < unlimited {
		quota = int64(math.Round(max(cpus, 0.01) * state.CPUPeriod))
	}
	return ignoreGone(state.LimitCPU(c, quota))
}

// kill sends SIGKILL to all processes. cgroup.kill also reaches those that are being forked, but exists only on v2.
func (c cgroup) kill() error {
	pids, err := c.processes()
	slices.Sort(pids)
	slices.Reverse(pids) // children first
	errs := []error{err, state.Revoke(c, pids, func(int) bool { return true })}
	if dir, ok := c[""]; ok {
		errs = append(errs, write(filepath.Join(dir, "cgroup.kill"), "1"))
	}
	return errors.Join(errs...)
}

// write writes a kernel control file, if it exists.
func write(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return ignoreGone(err)
	}
	_, err = f.WriteString(text)
	return errors.Join(ignoreGone(err), f.Close())
}

// ignoreGone returns nil if err means that a cgroup or a process no longer exists.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}
