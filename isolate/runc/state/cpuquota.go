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

// CPUPeriod is the kernel's own default, in microseconds; quotas are per period.
const CPUPeriod = 100_000

// LimitCPU sets a container's CPU quota, in microseconds per CPUPeriod; -1 is none.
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

// OwnQuota is the CPU quota that a container has while nobody holds it back.
func (l Limits) OwnQuota() int64 {
	if l.CPUQuota > 0 {
		return l.CPUQuota
	}
	return -1
}

// cpuQuota is what LimitCPU has set.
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

// limitV1 sets a quota of version 1, which refuses less than what is nested in the container may
// have, and more than what it is nested in. Those that are not the least have none instead: it
// comes to the same.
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
