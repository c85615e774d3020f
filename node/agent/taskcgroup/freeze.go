package taskcgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// FreezerID names the task's cgroup for Freeze. It has the directory, so that a daemon can thaw the cgroup before it has
// recovered its tasks. If the executor has no cgroup that can be frozen, it is the ID of the executor's container.
func (t Task) FreezerID() string {
	dirs := t.cgroup()
	for _, hierarchy := range []string{"freezer", ""} {
		if dir, exists := dirs[hierarchy]; exists {
			return hierarchy + ":" + dir
		}
	}
	return t.Executor
}

// IsCgroup reports whether a FreezerID names a cgroup instead of a container, whose ID has no slash.
func IsCgroup(id string) bool { return strings.ContainsRune(id, filepath.Separator) }

// Freeze freezes or thaws the cgroup with a FreezerID. It returns isolate.ErrUnknownContainer if that does not exist.
func Freeze(id string, frozen bool) error {
	hierarchy, dir, _ := strings.Cut(id, ":")
	err := state.Freeze(map[string]string{hierarchy: dir}, frozen)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", isolate.ErrUnknownContainer, err)
	}
	return err
}
