package state

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// freezeTimeout is how long Freeze waits for all processes to stop. The request stays in effect afterwards, so a
// process in uninterruptible sleep stops when it wakes up.
const freezeTimeout = 500 * time.Millisecond

// Freeze freezes or thaws a container. When freezing, it waits for the kernel's confirmation. A thawed container stays
// suspended for as long as an ancestor is frozen.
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
	for deadline := time.Now().Add(freezeTimeout); ; time.Sleep(time.Millisecond) {
		// Write again on every poll, because cgroup v1 may miss a process that was just forked.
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

// Frozen reports whether the container itself has been frozen. Unlike FrozenTree, it ignores frozen ancestors.
func Frozen(cgroups map[string]string) bool {
	dir, file, not := cgroups[""], "cgroup.freeze", "0"
	if v1, ok := cgroups["freezer"]; ok {
		dir, file = v1, "freezer.self_freezing"
	}
	body, err := os.ReadFile(filepath.Join(dir, file))
	return err == nil && strings.TrimSpace(string(body)) != not
}
