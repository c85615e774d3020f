package state

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// CPUPeriod is the period that CPU quotas refer to, in microseconds. It is the kernel's default.
const CPUPeriod = 100_000

// LimitCPU sets a container's CPU quota, in microseconds per CPUPeriod. -1 means unlimited.
func LimitCPU(cgroups map[string]string, quota int64) error {
	text := strconv.FormatInt(quota, 10)
	if dir, ok := cgroups["cpu"]; ok {
		return limitV1(dir, text)
	}
	if quota < 0 {
		text = "max"
	}
	return writeCgroup(cgroups[""], "cpu.max", fmt.Sprintf("%s %d", text, CPUPeriod))
}

// OwnQuota returns the CPU quota that applies to the container when it is not throttled, or -1 for unlimited.
func (l Limits) OwnQuota() int64 {
	if l.CPUQuota > 0 {
		return l.CPUQuota
	}
	return -1
}

// cpuQuota returns the container's current CPU quota.
func cpuQuota(cgroups map[string]string) (int64, error) {
	file := filepath.Join(cgroups[""], "cpu.max")
	if dir, ok := cgroups["cpu"]; ok {
		file = filepath.Join(dir, "cpu.cfs_quota_us")
	}
	body, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	quota, _, _ := strings.Cut(strings.TrimSpace(string(body)), " ")
	if quota == "max" {
		return -1, nil
	}
	return strconv.ParseInt(quota, 10, 64)
}

// limitV1 sets a CPU quota on cgroup v1, where the kernel rejects a child's quota that is higher than its parent's. If
// such a conflict arises, limitV1 removes the child's quota. The child is then limited by the parent's lower quota,
// which would have applied anyway.
func limitV1(dir, quota string) error {
	const file, none = "cpu.cfs_quota_us", "-1"
	err := writeCgroup(dir, file, quota)
	if !errors.Is(err, unix.EINVAL) {
		return err
	}
	below, err := filepath.Glob(filepath.Join(dir, "*", file))
	if err != nil {
		return err
	}
	for _, nested := range below {
		if err := limitV1(filepath.Dir(nested), none); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if err = writeCgroup(dir, file, quota); errors.Is(err, unix.EINVAL) {
		err = writeCgroup(dir, file, none)
	}
	return err
}
