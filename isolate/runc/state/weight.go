package state

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// EnsureParentCgroup makes sure that the parent cgroup of all containers exists. If it has to create the cgroup, it
// configures it as SetParentLimits does. Other daemons cannot remove the cgroup until done is called, so the caller
// should start its container before calling done.
func EnsureParentCgroup(parent string, cpus int) (done func(), err error) {
	roots, done, err := holdParentCgroup(parent)
	if err != nil {
		return done, err
	}
	if _, err := os.Stat(filepath.Join(cpuRoot(roots), parent)); !errors.Is(err, fs.ErrNotExist) {
		return done, err
	}
	return done, SetParentLimits(parent, cpus)
}

// RevocableCgroup returns the parent cgroup of revocable containers, if they are separated from those in parent. It is a
// sibling, because a child would use up the parent's turns on the CPU however low its own priority is.
func RevocableCgroup(parent string) string { return parent + "-revocable" }

// ParentCgroups returns all cgroups whose children are top-level containers.
func ParentCgroups(parent string) []string {
	return []string{parent, BatchCgroup(parent), RevocableCgroup(parent)}
}

// EnsureRevocableCgroup is like EnsureParentCgroup for RevocableCgroup(parent), which gets the lowest CPU priority.
func EnsureRevocableCgroup(parent string) (done func(), err error) {
	cgroup := RevocableCgroup(parent)
	roots, done, err := holdParentCgroup(cgroup)
	if err != nil {
		return done, err
	}
	if err = setCommon(roots, "cpu", cgroup, "cpu.idle", 1); err != nil { // before Linux 5.15
		err = setParentWeight(roots, cgroup, 0)
	}
	return done, errors.Join(err, setParentPidsLimit(roots, cgroup, revocablePidsShare))
}

// holdParentCgroup keeps other daemons from removing a cgroup until done is called. done is never nil.
func holdParentCgroup(parent string) (roots map[string]string, done func(), err error) {
	if roots, err = Hierarchies(); err != nil {
		return nil, func() {}, err
	}
	c, err := openCgroupLocks(roots, os.O_RDONLY)
	if err != nil {
		return nil, func() {}, err
	}
	return roots, func() { c.Close() }, c.lockShared(ShimCgroup(parent))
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
	share := parentPidsShare
	if _, err := os.Stat(filepath.Join(cpuRoot(roots), BatchCgroup(parent))); err == nil {
		share -= batchPidsShare
	}
	return errors.Join(setParentWeight(roots, parent, cpus), setParentPidsLimit(roots, parent, share))
}

func cpuRoot(roots map[string]string) string {
	if root, ok := roots["cpu"]; ok {
		return root
	}
	return roots[""]
}

// setParentWeight sets 1024 shares per CPU, or on cgroup v2 the equivalent weight = shares × 100 / 1024. Both are
// kept within the kernel's range.
func setParentWeight(roots map[string]string, parent string, cpus int) error {
	file := weightFileOf(roots)
	return setCommon(roots, "cpu", parent, file.name, int(file.of(float64(cpus))))
}

// The shares of the machine's processes and threads that the containers in each parent cgroup can use together.
// Otherwise many containers, each within its own limit, could leave none for the host. The share of batch containers is
// taken from the parent's.
const parentPidsShare, batchPidsShare, revocablePidsShare = 3.0 / 4, 1.0 / 4, 1.0 / 8

func setParentPidsLimit(roots map[string]string, parent string, share float64) error {
	limit, err := pidsShare(share)
	if err != nil {
		return err
	}
	return setCommon(roots, "pids", parent, "pids.max", limit)
}

// MaxRevocablePids returns the highest process limit of one task in RevocableCgroup, so that it cannot fill it.
func MaxRevocablePids() (int, error) { return pidsShare(revocablePidsShare / 4) }

// HighPidsLimit returns a process limit for one container that leaves most of the common limit to the others.
func HighPidsLimit() (int, error) { return pidsShare(parentPidsShare / 3) }

// pidsShare returns a share of the machine's maximum number of processes and threads.
func pidsShare(share float64) (int, error) {
	most := math.MaxInt
	for _, name := range []string{"pid_max", "threads-max"} {
		text, err := os.ReadFile("/proc/sys/kernel/" + name)
		if err != nil {
			return 0, fmt.Errorf("read the machine's process limit: %w", err)
		}
		n, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return 0, fmt.Errorf("read the machine's process limit: %s: %w", name, err)
		}
		most = min(most, n)
	}
	return int(math.Ceil(share * float64(most))), nil
}

// HasMemoryLimit reports whether a cgroup exists and has a memory limit of its own.
func HasMemoryLimit(cgroup string) bool {
	const unlimitedV1 = 1 << 62 // the exact value depends on the page size; cgroup v2 has "max" instead
	file := filepath.Join(cgroupRoot, "memory", cgroup, "memory.limit_in_bytes")
	if IsCgroupV2() {
		file = filepath.Join(cgroupRoot, cgroup, "memory.max")
	}
	limit := readField(file, "")
	return limit > 0 && limit < unlimitedV1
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
