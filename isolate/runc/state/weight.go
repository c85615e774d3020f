package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// EnsureParentCgroup makes sure that the parent cgroup of all containers exists. If it has to create the cgroup, it
// configures it as SetParentLimits does. Other daemons cannot remove the cgroup until done is called, so the caller
// should start its container before calling done.
func EnsureParentCgroup(parent string, cpus int) (done func(), err error) {
	done = func() {}
	roots, err := Hierarchies()
	if err != nil {
		return done, err
	}
	c, err := openCgroupLocks(roots, os.O_RDONLY)
	if err != nil {
		return done, err
	}
	done = func() { c.Close() }
	if err := c.lockShared(ShimCgroup(parent)); err != nil {
		return done, err
	}
	if _, err := os.Stat(filepath.Join(cpuRoot(roots), parent)); !errors.Is(err, fs.ErrNotExist) {
		return done, err
	}
	return done, errors.Join(setParentWeight(roots, parent, cpus), setParentPidsLimit(roots, parent))
}

// SetParentLimits configures the parent cgroup of all containers, creating it if necessary. It sets a CPU weight that
// corresponds to the given number of CPUs, and limits the number of processes. Without that weight, all containers
// together would get only as much CPU time as a single sibling cgroup or thread. Kubernetes:
// pkg/kubelet/cm/node_container_manager_linux.go, enforceNodeAllocatableCgroups.
func SetParentLimits(parent string, cpus int) error {
	roots, err := Hierarchies()
	if err != nil {
		return err
	}
	return errors.Join(setParentWeight(roots, parent, cpus), setParentPidsLimit(roots, parent))
}

func cpuRoot(roots map[string]string) string {
	if root, ok := roots["cpu"]; ok {
		return root
	}
	return roots[""]
}

// setParentWeight sets 1024 shares per CPU, or on cgroup v2 the equivalent weight = shares × 100 / 1024. Both are
// capped at the kernel's maximum.
// Linux: kernel/sched/sched.h, MAX_SHARES and sched_weight_from_cgroup.
func setParentWeight(roots map[string]string, parent string, cpus int) error {
	file, value := "cpu.shares", min(cpus*1024, 1<<18)
	if _, v1 := roots["cpu"]; !v1 {
		file, value = "cpu.weight", min(cpus*100, 10_000)
	}
	return setCommon(roots, "cpu", parent, file, value)
}

// setParentPidsLimit limits all containers together to three quarters of the machine's processes and threads. Otherwise
// many containers, each within its own limit, could leave none for the host.
func setParentPidsLimit(roots map[string]string, parent string) error {
	most := 0
	for _, name := range []string{"pid_max", "threads-max"} {
		text, err := os.ReadFile("/proc/sys/kernel/" + name)
		if err != nil {
			return fmt.Errorf("set the process limit of all containers: %w", err)
		}
		n, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return fmt.Errorf("set the process limit of all containers: %s: %w", name, err)
		}
		if most == 0 || n < most {
			most = n
		}
	}
	return setCommon(roots, "pids", parent, "pids.max", most-most/4)
}

// setCommon writes a controller's file in the cgroup that all containers share, creating that cgroup if necessary.
func setCommon(roots map[string]string, controller, parent, file string, value int) error {
	dir, v1 := roots[controller]
	if !v1 {
		dir = roots[""]
	}
	for name := range strings.SplitSeq(strings.Trim(parent, "/"), "/") {
		if !v1 {
			if err := writeCgroup(dir, "cgroup.subtree_control", "+"+controller); err != nil {
				return fmt.Errorf("set %s of all containers: %w", file, err)
			}
		}
		dir = filepath.Join(dir, name)
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("set %s of all containers: %w", file, err)
		}
	}
	if err := writeCgroup(dir, file, strconv.Itoa(value)); err != nil {
		return fmt.Errorf("set %s of all containers: %w", file, err)
	}
	return nil
}
