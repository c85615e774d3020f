package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// AddNested records that the container with the given ID is about to be nested in this container. It fails with
// fs.ErrNotExist if this container no longer exists.
func (d Dir) AddNested(id string) error {
	if err := os.Mkdir(d.path("nested"), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.WriteFile(filepath.Join(d.path("nested"), id), nil, 0o600)
}

// RemoveNested removes the record of a nested container that was destroyed.
func (d Dir) RemoveNested(id string) error {
	return ignoreGone(os.Remove(filepath.Join(d.path("nested"), id)))
}

// Nested returns the IDs of the containers that are nested in this container and have not been destroyed.
func (d Dir) Nested() ([]string, error) {
	entries, err := os.ReadDir(d.path("nested"))
	if err != nil {
		return nil, ignoreGone(err)
	}
	ids := make([]string, 0, len(entries))
	for _, e := range entries {
		ids = append(ids, e.Name())
	}
	return ids, nil
}

// Alive reports whether the container's first process is running.
func (s *StartRecord) Alive() bool {
	ticks, alive := StartTime(s.PID)
	return alive && ticks == s.StartTime
}

// leaf is the child cgroup that holds a container's own processes once it has nested containers. Container IDs cannot
// start with a dot, so the name cannot collide.
const leaf = ".leaf"

// EnableChildren prepares a container's cgroup for child cgroups with their own limits. cgroup v2 does not allow
// processes in a cgroup that has such children, so EnableChildren moves the container's processes to a leaf cgroup. The
// container's limits and statistics still cover the whole subtree. On cgroup v1, EnableChildren does nothing.
func EnableChildren(cgroup string) error {
	if !IsCgroupV2() {
		return nil
	}
	dir := filepath.Join(cgroupRoot, cgroup)
	controllers, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return fmt.Errorf("find the cgroup of the parent container: %w", err)
	}
	all := strings.Fields(string(controllers))
	enable := "+" + strings.Join(all, " +")
	for deadline := time.Now().Add(freezeTimeout); len(all) > 0; time.Sleep(time.Millisecond) {
		on, err := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control"))
		if err == nil && len(strings.Fields(string(on))) == len(all) {
			return nil
		}
		if err == nil {
			err = moveToLeaf(dir)
		}
		if err == nil {
			err = writeCgroup(dir, "cgroup.subtree_control", enable)
		}
		// Retry on EBUSY, which means that a process was forked during the move.
		if err != nil && (!errors.Is(err, unix.EBUSY) || time.Now().After(deadline)) {
			return fmt.Errorf("prepare the cgroup for nested containers: %w", err)
		}
	}
	return nil
}

func moveToLeaf(dir string) error {
	to := filepath.Join(dir, leaf)
	if err := os.Mkdir(to, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	pids, err := procs(dir)
	if err != nil {
		return err
	}
	for _, pid := range pids {
		if err := writeCgroup(to, "cgroup.procs", strconv.Itoa(pid)); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// FrozenTree reports whether a container or any of its ancestors is frozen. If so, a process that joins the container
// would not run.
func FrozenTree(cgroups map[string]string) bool {
	if dir, ok := cgroups["freezer"]; ok {
		body, err := os.ReadFile(filepath.Join(dir, "freezer.state")) // includes the state of the ancestors
		return err == nil && strings.TrimSpace(string(body)) != "THAWED"
	}
	for dir := cgroups[""]; len(dir) > len(cgroupRoot); dir = filepath.Dir(dir) {
		body, err := os.ReadFile(filepath.Join(dir, "cgroup.freeze"))
		if err == nil && strings.TrimSpace(string(body)) == "1" {
			return true
		}
	}
	return false
}

// CreateTrackingCgroup creates a cgroup in a single hierarchy, by which the processes of a debug container can be
// found. In all other hierarchies, those processes join the cgroups of the parent container. CreateTrackingCgroup
// returns the new cgroup's directory, keyed by the name of its hierarchy.
func CreateTrackingCgroup(cgroup string, parent map[string]string) (map[string]string, error) {
	for _, name := range []string{"", "freezer", "pids", "cpu"} {
		dir, ok := parent[name]
		if !ok {
			continue
		}
		own := filepath.Join(dir, filepath.Base(cgroup))
		if err := os.Mkdir(own, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("cgroup of a debug container: %w", err)
		}
		return map[string]string{name: own}, nil
	}
	return nil, fmt.Errorf("cgroup of a debug container: its parent has none: %w", errors.ErrUnsupported)
}

// EnterCgroups moves a process into the cgroups listed in own. In all other hierarchies, it moves the process into the
// parent container's cgroups.
func EnterCgroups(pid int, own, parent map[string]string) error {
	for name, dir := range parent {
		if mine, ok := own[name]; ok {
			dir = mine
		}
		err := writeCgroup(dir, "cgroup.procs", strconv.Itoa(pid))
		if errors.Is(err, unix.EBUSY) { // on v2, a cgroup with nested containers accepts no processes
			err = writeCgroup(filepath.Join(dir, leaf), "cgroup.procs", strconv.Itoa(pid))
		}
		if err != nil {
			return fmt.Errorf("enter the parent's cgroups: %w", err)
		}
	}
	return nil
}

// KillAll kills all processes in cgroup and its descendants, and waits until none is left.
func KillAll(cgroup string, deadline time.Time) error {
	for wait := time.Millisecond; ; wait = min(2*wait, 50*time.Millisecond) {
		if err := Kill(cgroup); err != nil {
			return err
		}
		left, err := Processes(cgroup)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("processes did not exit after being killed: %v", left)
		}
		time.Sleep(wait)
	}
}

// HasChildCgroups reports whether a container's cgroups have child cgroups. It checks the link count of the directory,
// which is 2 plus the number of children. Linux: fs/kernfs/inode.c, kernfs_refresh_inode.
func HasChildCgroups(cgroups map[string]string) bool {
	for _, dir := range cgroups {
		var s unix.Stat_t
		if unix.Stat(dir, &s) == nil && s.Nlink > 2 {
			return true
		}
	}
	return false
}

// PruneCgroups removes empty cgroups, starting at cgroup and moving up to, but not including, home. Such cgroups are
// left over when a parent container exits while a nested container is starting.
func PruneCgroups(cgroup, home string) {
	roots, err := Hierarchies()
	if err != nil {
		return
	}
	for at := cgroup; len(at) > len(home) && !slices.Contains(ParentCgroups(home), at) && at != "/"; at = filepath.Dir(at) {
		for _, root := range roots {
			_ = unix.Rmdir(filepath.Join(root, at)) // fails if the cgroup is in use
		}
	}
}
