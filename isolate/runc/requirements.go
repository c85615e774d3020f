package runc

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// MissingFeature is a kernel feature without which no container can start.
type MissingFeature struct{ Cause, Remedy string }

// ProbeKernel returns the required features that this machine lacks. It changes nothing and needs no privileges. It
// ignores the kernel's version, because distributions backport features.
func ProbeKernel() []MissingFeature {
	// With invalid arguments, an existing system call fails with another error than ENOSYS.
	missing := checkSystemCalls(func(number uintptr) error {
		const invalid = ^uintptr(0)
		_, _, errno := unix.Syscall6(number, invalid, 0, invalid, 0, 0, 0)
		return errno
	})
	roots, err := state.Hierarchies()
	if err != nil {
		return append(missing, MissingFeature{err.Error(), mountCgroups})
	}
	return append(missing, checkControllers(roots)...)
}

const mountCgroups = "mount cgroup2 at /sys/fs/cgroup, and restart the daemon"

var requiredCalls = map[string]uintptr{
	"close_range": unix.SYS_CLOSE_RANGE, "mount_setattr": unix.SYS_MOUNT_SETATTR, "move_mount": unix.SYS_MOVE_MOUNT,
	"open_tree": unix.SYS_OPEN_TREE, "openat2": unix.SYS_OPENAT2, "pidfd_open": unix.SYS_PIDFD_OPEN,
}

func checkSystemCalls(call func(number uintptr) error) []MissingFeature {
	absent := slices.DeleteFunc(slices.Sorted(maps.Keys(requiredCalls)), func(name string) bool {
		return !errors.Is(call(requiredCalls[name]), unix.ENOSYS)
	})
	if len(absent) == 0 {
		return nil
	}
	return []MissingFeature{{"the kernel lacks " + strings.Join(absent, ", "), "boot Linux 5.12 or later"}}
}

// checkControllers checks the result of state.Hierarchies. It does not use /proc/cgroups, which omits controllers that
// support only cgroup v2.
func checkControllers(roots map[string]string) (missing []MissingFeature) {
	if len(roots) == 0 {
		return []MissingFeature{{"no cgroup file system is mounted", mountCgroups}}
	}
	available := strings.Split(strings.Join(slices.Collect(maps.Keys(roots)), ","), ",") // as in "cpu,cpuacct"
	if unified, ok := roots[""]; ok && len(roots) == 1 {
		text, err := os.ReadFile(filepath.Join(unified, "cgroup.controllers"))
		if err != nil {
			return []MissingFeature{{err.Error(), mountCgroups}}
		}
		available = strings.Fields(string(text))
	}
	for _, name := range []string{"cpu", "memory", "pids"} {
		if slices.Contains(available, name) {
			continue
		}
		remedy := fmt.Sprintf("boot a kernel that has it, without cgroup_disable=%s", name)
		if name == "memory" {
			remedy += "; on a Raspberry Pi, append cgroup_enable=memory to the line in /boot/firmware/cmdline.txt and reboot"
		}
		missing = append(missing, MissingFeature{"the " + name + " cgroup controller is missing", remedy})
	}
	return missing
}
