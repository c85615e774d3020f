package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Nest notes that a container is about to be nested in that of d. It fails with
// fs.ErrNotExist when d is gone.
func (d Dir) Nest(id string) error {
	if err := os.Mkdir(d.path("nested"), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.WriteFile(filepath.Join(d.path("nested"), id), nil, 0o600)
}

// Unnest forgets a nested container that is no more.
func (d Dir) Unnest(id string) error {
	return ignoreGone(os.Remove(filepath.Join(d.path("nested"), id)))
}

// Nested names the containers that were nested in that of d and not destroyed.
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

// Alive reports whether the first process of a container runs.
func (s *Started) Alive() bool {
	ticks, alive := StartTime(s.PID)
	return alive && ticks == s.StartTime
}

// leaf is where the processes of a container go that others are nested in. No
// container's ID begins with a dot.
const leaf = ".leaf"

// Branch makes a container's cgroup fit to hold cgroups with limits of their own.
// Version 2 of cgroups wants no process beside those, so it moves the container's
// own into a leaf. The figures and limits of the container remain those of the
// whole branch. Version 1 needs nothing.
func Branch(cgroup string) error {
	if !Unified() {
		return nil
	}
	dir := filepath.Join(cgroupRoot, cgroup)
	controllers, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return fmt.Errorf("cgroup of the parent: %w", err)
	}
	all := strings.Fields(string(controllers))
	enable := "+" + strings.Join(all, " +")
	for deadline := time.Now().Add(freezeTime); len(all) > 0; time.Sleep(time.Millisecond) {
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
		// Busy: a process was forked meanwhile.
		if err != nil && (!errors.Is(err, unix.EBUSY) || time.Now().After(deadline)) {
			return fmt.Errorf("make room for nested cgroups: %w", err)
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

// Standing reports whether a container, or one that it is nested in, was told to
// stop: nothing that joins it would run.
func Standing(cgroups map[string]string) bool {
	if dir, ok := cgroups["freezer"]; ok {
		body, err := os.ReadFile(filepath.Join(dir, "freezer.state")) // tells of its ancestors, too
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

// Track makes the one cgroup that a debug container has for itself, by which its
// processes are found: in all other hierarchies they join their parent's. It
// returns that directory under its hierarchy's name.
func Track(cgroup string, parent map[string]string) (map[string]string, error) {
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

// Enter moves a process into its own cgroups, and where it has none into its parent's.
func Enter(pid int, own, parent map[string]string) error {
	for name, dir := range parent {
		if mine, ok := own[name]; ok {
			dir = mine
		}
		err := writeCgroup(dir, "cgroup.procs", strconv.Itoa(pid))
		if errors.Is(err, unix.EBUSY) { // version 2, with cgroups nested in the parent's
			err = writeCgroup(filepath.Join(dir, leaf), "cgroup.procs", strconv.Itoa(pid))
		}
		if err != nil {
			return fmt.Errorf("enter the parent's cgroups: %w", err)
		}
	}
	return nil
}

// EndAll kills what is in the cgroup and below, and returns when nothing is left.
func EndAll(cgroup string, deadline time.Time) error {
	for wait := time.Millisecond; ; wait = min(2*wait, 50*time.Millisecond) {
		if err := Kill(cgroup); err != nil {
			return err
		}
		left, err := Processes(cgroup)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d processes do not end: %v", len(left), left)
		}
		time.Sleep(wait)
	}
}

// HasBelow reports whether cgroups are nested in a container's: the kernel counts them
// as links of its directory, beside its name and ".".
// Linux: fs/kernfs/inode.c, kernfs_refresh_inode.
func HasBelow(cgroups map[string]string) bool {
	for _, dir := range cgroups {
		var s unix.Stat_t
		if unix.Stat(dir, &s) == nil && s.Nlink > 2 {
			return true
		}
	}
	return false
}

// Prune removes empty cgroups from that of a container up to home, which stays: those
// of ancestors that ended while one was being nested in them.
func Prune(cgroup, home string) {
	roots, err := Hierarchies()
	if err != nil {
		return
	}
	for at := cgroup; len(at) > len(home) && at != "/"; at = filepath.Dir(at) {
		for _, root := range roots {
			_ = unix.Rmdir(filepath.Join(root, at)) // in use: it stays
		}
	}
}
