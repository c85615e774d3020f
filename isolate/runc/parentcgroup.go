package runc

import (
	"errors"
	"path/filepath"
	"time"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// parent returns the cgroup that all containers share.
func (d *Driver) parent() string { return filepath.Join("/", d.cfg.Cgroup) }

// separateIfRevocable assigns a revocable container to the sibling of the parent cgroup, if that is configured. It does
// not if the parent has a memory limit, which the kernel must enforce for all containers.
func (d *Driver) separateIfRevocable(task *state.Task, spec isolate.Spec) error {
	if !d.cfg.SeparateRevocable || !spec.Revocable || spec.Parent != "" {
		return nil
	}
	if state.HasMemoryLimit(d.parent()) {
		d.log.Warn("ignoring cgroups_separate_revocable, because cgroups_root has a memory limit", "container_id", task.ID)
		return nil
	}
	pids, err := state.MaxRevocablePids()
	task.Cgroup = filepath.Join(state.RevocableCgroup(d.parent()), task.ID)
	task.Limits.Pids = min(task.Limits.Pids, int64(pids))
	return err
}

func isSeparated(task *state.Task) bool {
	return filepath.Dir(task.Cgroup) == state.RevocableCgroup(task.Home)
}

// maxExpedite limits how long a process that is stuck in the kernel can raise the priority of revocable containers.
const maxExpedite = 500 * time.Millisecond

// expediteExit gives a separated container normal CPU priority until its killed processes have exited. On busy CPUs they
// could otherwise hold their GPUs, mounts and kernel locks for minutes.
func (d *Driver) expediteExit(cgroup string) {
	parent := state.RevocableCgroup(d.parent())
	if filepath.Dir(cgroup) != parent {
		return
	}
	err := state.SetIdle(cgroup, false)
	for deadline := time.Now().Add(maxExpedite); err == nil && time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		var left []int
		if left, err = state.Processes(cgroup); len(left) == 0 {
			break
		}
		err = state.SetIdle(parent, false) // each time, because other starts and exits reset it
	}
	d.warnOfParentCgroup(errors.Join(err, state.SetIdle(parent, true)))
}

// holdParentCgroups makes sure that the shared cgroups of a container and its shim exist until release is called.
// Another daemon may have removed them when it closed.
func (d *Driver) holdParentCgroups(task *state.Task) (release func()) {
	releaseParent, err := state.EnsureParentCgroup(d.parent(), d.cpus())
	d.warnOfParentCgroup(err)
	var releaseSibling func()
	switch {
	case isSeparated(task):
		releaseSibling, err = state.EnsureRevocableCgroup(d.parent())
	case task.Limits.Batch:
		releaseSibling, err = d.prepareBatchCgroup()
	default:
		return releaseParent
	}
	d.warnOfParentCgroup(err)
	return func() { releaseSibling(); releaseParent() }
}

// Detach moves a child process of the daemon into the shims' cgroup, so that it keeps running when the daemon's service
// is stopped.
func (d *Driver) Detach(pid int) error {
	joined, err := state.EnsureParentCgroup(d.parent(), d.cpus())
	defer joined()
	d.warnOfParentCgroup(err)
	return state.MoveToShimCgroup(d.parent(), pid)
}

// warnOfParentCgroup logs a failure to set the CPU weight or process limit of the containers' parent cgroup. Containers
// still run after such a failure. However, all containers together may get only as much CPU time as a single other
// cgroup, and their total number of processes is not limited.
func (d *Driver) warnOfParentCgroup(err error) {
	if err != nil {
		d.log.Warn("failed to set the weight or limit of the parent cgroup of all containers", "cgroup", d.parent(), "err", err)
	}
}
