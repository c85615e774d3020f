package state

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// freezeTime is how long the kernel may take until the last process has stopped.
// One in an uninterruptible sleep stops when it wakes up; the request stands.
const freezeTime = 500 * time.Millisecond

// Freeze stops the processes of a container, or lets them go on. What stands still when
// it returns is told by the kernel; one that is thawed may stand still all the same, with
// one that it is nested in.
func Freeze(cgroups map[string]string, frozen bool) error {
	dir, file, thaw, freeze := cgroups[""], "cgroup.freeze", "0", "1"
	state, still := "cgroup.events", "frozen 1"
	if v1, ok := cgroups["freezer"]; ok {
		dir, file, thaw, freeze = v1, "freezer.state", "THAWED", "FROZEN"
		state, still = file, freeze
	}
	if !frozen {
		return writeCgroup(dir, file, thaw)
	}
	for deadline := time.Now().Add(freezeTime); ; time.Sleep(time.Millisecond) {
		// Written again until it holds: version 1 may miss a process that was just forked.
		if err := writeCgroup(dir, file, freeze); err != nil {
			return err
		}
		now, err := os.ReadFile(filepath.Join(dir, state))
		if err != nil {
			return err
		}
		if slices.Contains(strings.Split(string(now), "\n"), still) {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is not frozen: %w", dir, os.ErrDeadlineExceeded)
		}
	}
}

// Frozen reports whether the container was told to stop, itself: see Standing.
func Frozen(cgroups map[string]string) bool {
	dir, file, not := cgroups[""], "cgroup.freeze", "0"
	if v1, ok := cgroups["freezer"]; ok {
		dir, file = v1, "freezer.self_freezing"
	}
	body, err := os.ReadFile(filepath.Join(dir, file))
	return err == nil && strings.TrimSpace(string(body)) != not
}
