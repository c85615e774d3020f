package state

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Resize changes a container's cgroup limits. The arguments was and want hold the current and the new limits. weight is
// the cgroup v2 equivalent of want.CPUShares. A revocable container that is being throttled stays throttled.
func Resize(cgroups map[string]string, was, want Limits, weight uint64) error {
	if !was.CPUIdle {
		if err := setShares(cgroups, want.CPUShares, weight); err != nil {
			return err
		}
	}
	now, err := cpuQuota(cgroups)
	if err != nil {
		return err
	}
	if !was.CPUIdle || now == was.OwnQuota() {
		if err := LimitCPU(cgroups, want.OwnQuota()); err != nil {
			return err
		}
	}
	if want.Memory == 0 {
		want.Memory = -1
	}
	if dir, ok := cgroups["memory"]; ok {
		return setMemoryV1(dir, want)
	}
	return setMemory(cgroups[""], want)
}

// maxProcessLimit is the largest value that pids.max accepts. Linux: PID_MAX_LIMIT.
const maxProcessLimit = 4 << 20

// LimitProcesses sets a container's maximum number of processes and threads.
func LimitProcesses(cgroups map[string]string, limit int64) error {
	dir := cmp.Or(cgroups["pids"], cgroups[""])
	return writeCgroup(dir, "pids.max", strconv.FormatInt(min(limit, maxProcessLimit), 10))
}

// setShares sets the container's CPU weight.
func setShares(cgroups map[string]string, shares, weight uint64) error {
	if dir, ok := cgroups["cpu"]; ok {
		return writeCgroup(dir, "cpu.shares", strconv.FormatUint(shares, 10))
	}
	return writeCgroup(cgroups[""], "cpu.weight", strconv.FormatUint(weight, 10))
}

// setMemory sets the container's memory protection and memory limit on cgroup v2. If the container already uses more
// than the new limit, the old limit is kept, because the kernel would otherwise OOM-kill the container.
func setMemory(dir string, l Limits) error {
	if err := writeCgroup(dir, "memory.low", formatBytes(l.MemorySet, "max")); err != nil {
		return err
	}
	used, err := readBytes(dir, "memory.current")
	if err != nil {
		return err
	}
	if l.Memory >= 0 && used >= l.Memory {
		return nil
	}
	if l.NoSwap {
		if err := writeCgroup(dir, "memory.swap.max", "0"); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return writeCgroup(dir, "memory.max", formatBytes(l.Memory, "max"))
}

// setMemoryV1 is setMemory for cgroup v1. The limit for memory plus swap must never be below the memory limit, so the
// order of the writes depends on whether the limit grows. The kernel rejects a limit below current usage with EBUSY,
// and the old limit then stays.
func setMemoryV1(dir string, l Limits) error {
	if err := writeCgroup(dir, "memory.soft_limit_in_bytes", formatBytes(l.MemorySet, "-1")); err != nil {
		return err
	}
	const withSwap = "memory.memsw.limit_in_bytes"
	files := []string{"memory.limit_in_bytes"}
	if l.NoSwap {
		files = append(files, withSwap)
		now, err := readBytes(dir, "memory.limit_in_bytes")
		if err != nil {
			return err
		}
		if l.Memory < 0 || l.Memory > now {
			files[0], files[1] = files[1], files[0]
		}
	} else if _, err := readBytes(dir, withSwap); err == nil { // the kernel accounts for swap
		// The previous limits may have included swap.
		if err := writeCgroup(dir, withSwap, "-1"); err != nil {
			return err
		}
	}
	for _, file := range files {
		if err := writeCgroup(dir, file, formatBytes(l.Memory, "-1")); errors.Is(err, unix.EBUSY) {
			return nil // the other limit must stay too
		} else if err != nil {
			return err
		}
	}
	return nil
}

// formatBytes formats a memory limit for a cgroup file. A negative limit means unlimited, and is formatted as the
// string given in none.
func formatBytes(bytes int64, none string) string {
	if bytes < 0 {
		return none
	}
	return strconv.FormatInt(bytes, 10)
}

func readBytes(dir, file string) (int64, error) {
	body, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(body)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", file, err)
	}
	return int64(min(n, 1<<63-1)), nil
}
