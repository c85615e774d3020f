package fleet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"muster/deploy/testbed"
)

const cgroupRoot = "/sys/fs/cgroup"

// findCgroups returns the top-level cgroups that match a pattern, and all their descendants, in all hierarchies.
// Parents come before their children.
func findCgroups(pattern string) (dirs []string) {
	if !unified() {
		pattern = filepath.Join("*", pattern)
	}
	tops, _ := filepath.Glob(filepath.Join(cgroupRoot, pattern)) // Glob fails only for an invalid pattern
	for _, top := range tops {
		_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error { // the callback never fails
			if err == nil && d.IsDir() { // cgroups may be removed concurrently
				dirs = append(dirs, path)
			}
			return nil
		})
	}
	return dirs
}

func unified() bool {
	_, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers"))
	return err == nil
}

// cgroupPIDs returns the processes in and below a top-level cgroup.
func cgroupPIDs(name string) (pids []int) {
	for _, dir := range findCgroups(name) {
		text, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // a removed cgroup has no processes
		for field := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
	}
	slices.Sort(pids)
	return slices.Compact(pids)
}

// sleepers returns the sleep processes in and below a top-level cgroup.
func sleepers(name string) []int {
	return slices.DeleteFunc(cgroupPIDs(name), func(pid int) bool {
		comm, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		return err != nil || string(comm) != "sleep\n"
	})
}

// killCgroups kills the processes in and below a top-level cgroup.
func killCgroups(name string) error {
	return testbed.Await(context.Background(), "the processes in cgroup "+name+" to exit", func() bool {
		pids := cgroupPIDs(name)
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL) // the process may have exited already
		}
		return len(pids) == 0
	})
}

// removeCgroups removes the empty cgroups that findCgroups returns. It retries, because a cgroup stays busy for a
// moment after its last process has exited.
func removeCgroups(pattern string) error {
	var last error
	err := testbed.AwaitFor(context.Background(), 10*time.Second, "the removal of cgroup "+pattern, func() bool {
		last = nil
		for _, dir := range slices.Backward(findCgroups(pattern)) {
			if err := os.Remove(dir); err != nil && !os.IsNotExist(err) {
				last = err
			}
		}
		return last == nil
	})
	return errors.Join(err, last)
}

// throttle limits child processes to a fraction of one core by moving them to a new top-level cgroup. The returned
// function moves them back and removes the cgroup.
func throttle(name string, pids []int, share float64) (release func() error, err error) {
	const period, minQuota = 1_000_000, 1000 // the longest period and smallest quota that the kernel allows, in µs
	quota := max(int(share*period), minQuota)
	root, controller := filepath.Join(cgroupRoot, "cpu"), "cpu"
	limit := [][2]string{{"cpu.cfs_period_us", strconv.Itoa(period)}, {"cpu.cfs_quota_us", strconv.Itoa(quota)}}
	unlimited := [2]string{"cpu.cfs_quota_us", "-1"}
	if unified() {
		root, controller = cgroupRoot, ""
		limit, unlimited = [][2]string{{"cpu.max", fmt.Sprint(quota, period)}}, [2]string{"cpu.max", "max"}
	}
	home, err := ownCgroup(controller)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(root, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	set := func(setting [2]string) error {
		return os.WriteFile(filepath.Join(dir, setting[0]), []byte(setting[1]), 0)
	}
	release = func() error {
		return errors.Join(set(unlimited), moveProcesses(filepath.Join(root, home), pids), removeCgroups(name))
	}
	err = moveProcesses(dir, pids)
	for _, setting := range limit {
		err = errors.Join(err, set(setting))
	}
	if err != nil {
		return nil, errors.Join(err, release())
	}
	return release, nil
}

func moveProcesses(cgroup string, pids []int) (err error) {
	for _, pid := range pids {
		err = errors.Join(err, os.WriteFile(filepath.Join(cgroup, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0))
	}
	return err
}

// ownCgroup returns this process's cgroup for a v1 controller, or its v2 cgroup if controller is empty.
func ownCgroup(controller string) (string, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) == 3 && slices.Contains(strings.Split(f[1], ","), controller) {
			return f[2], nil
		}
	}
	return "", fmt.Errorf("/proc/self/cgroup has no entry for controller %q", controller)
}
