package hosts

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Kill kills all processes on the host that have the given name. If the name is empty, it simulates a power failure by
// killing all of the host's processes. Processes in containers that have their own network namespace are not killed.
func (h *Host) Kill(name string) error {
	var own unix.Stat_t
	if err := unix.Stat(h.Namespace, &own); err != nil {
		return fmt.Errorf("kill on %s: %w", h.Name, err)
	}
	for found := true; found; found = found && name == "" { // repeat, because processes may fork concurrently
		found = false
		processes, err := os.ReadDir("/proc")
		if err != nil {
			return fmt.Errorf("kill on %s: %w", h.Name, err)
		}
		for _, p := range processes {
			pid, err := strconv.Atoi(p.Name())
			if err != nil || pid == os.Getpid() || !on(pid, own) || name != "" && nameOf(pid) != name {
				continue
			}
			if err := unix.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("kill on %s: %w", h.Name, err)
			}
			found = true
		}
	}
	return nil
}

// on reports whether a process is in a network namespace.
func on(pid int, namespace unix.Stat_t) bool {
	var at unix.Stat_t
	err := unix.Stat(fmt.Sprintf("/proc/%d/ns/net", pid), &at)
	return err == nil && at.Ino == namespace.Ino && at.Dev == namespace.Dev
}

func nameOf(pid int) string {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if err != nil {
		return "" // the process has exited
	}
	return strings.TrimSpace(string(text))
}
