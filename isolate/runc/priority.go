package runc

import (
	"errors"
	"path/filepath"

	"muster/isolate"
	"muster/isolate/network/priority"
	"muster/isolate/runc/state"
)

// Expedite gives an evicted container a small share of busy CPUs, on which it could otherwise not save its work. With
// on set to false, it restores the lowest priority. That is necessary even if the container has exited, because the
// parent of separated containers has to be raised too.
func (d *Driver) Expedite(id isolate.ID, on bool) error {
	separated := state.RevocableCgroup(d.parent())
	var restored error
	if !on {
		restored = state.SetIdle(separated, true)
	}
	err := d.change(id, func(*state.StartRecord) error {
		task, err := d.dir(id).ReadTask()
		switch {
		case err != nil || !task.Limits.CPUIdle:
			return err
		case !on:
			return state.SetIdle(task.Cgroup, true)
		case isSeparated(task):
			return errors.Join(state.SetExitWeight(task.Cgroup), state.SetExitWeight(separated))
		}
		return state.SetExitWeight(task.Cgroup)
	})
	if errors.Is(err, isolate.ErrUnknownContainer) {
		return restored
	}
	return errors.Join(restored, err)
}

// lowerIOPriority gives the cgroup of a revocable container the lowest disk and network priority. The shim sets the I/O
// class of its processes, and package network covers a container's own network namespace.
func (d *Driver) lowerIOPriority(task *state.Task, started *state.StartRecord) {
	if !task.Limits.CPUIdle || task.Parent != nil {
		return
	}
	err := state.LowerDiskPriority(task.Cgroup)
	if isSeparated(task) {
		err = errors.Join(err, state.LowerDiskPriority(filepath.Dir(task.Cgroup)))
	}
	if dir := started.Cgroups[""]; dir != "" {
		err = errors.Join(err, ignoreGone(priority.LowerCgroup(dir)))
	}
	if err != nil {
		d.log.Warn("failed to lower the disk or network priority of a revocable container",
			"container_id", task.ID, "err", err)
	}
}
