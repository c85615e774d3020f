package agent

import (
	"slices"
	"syscall"

	"muster/isolate"
	"muster/node/agent/limitation"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// excesses are the agent as limitation.Watcher knows it: what runs, and may have more than it was allocated.
type excesses struct{ *Agent }

// End ends at once what runs in a container, because it uses what it was not
// allocated: a command task itself, an executor with all its tasks. The verdict is on disk
// before the container is destroyed.
// Mesos: src/slave/slave.cpp, Slave::executorTerminated, of a ContainerLimitation.
func (a excesses) End(x limitation.Excess) {
	c, known := a.work.ContainerAt(x.Container)
	if !known {
		return // it has ended
	}
	v := verdict.Verdict{State: mesos.TaskState_TASK_FAILED, Source: mesos.TaskStatus_SOURCE_AGENT,
		Reason: x.Reason.Enum(), Message: x.Message, Limitation: x.Resources}
	switch r := c.Executor.Runner.(type) {
	case *custom:
		r.terminate(v)
	case *pod:
		a.endExecutor(c.Executor, v, isolate.Exit{Signal: int(syscall.SIGKILL)})
	default:
		for _, t := range c.Executor.Sorted() {
			if t.Phase == workload.Running && t.Kill == nil {
				a.end(t, v)
			}
		}
	}
}

// Allotments are those of all that runs.
func (a excesses) Allotments() (all []*limitation.Allotment) {
	for _, c := range a.work.Outermost() {
		resources := slices.Clone(c.Executor.Info().GetResources())
		for _, t := range c.Executor.Sorted() {
			if t.Phase != workload.Ended {
				resources = append(resources, t.Info().GetResources()...)
			}
		}
		all = append(all, limitation.Allotments(a.cfg.Dir, c.Path, a.writes(c), resources)...)
	}
	return all
}

// writes are the directories that a container's disk is for: its sandbox, and the scratch of
// all that runs in it.
func (a excesses) writes(c workload.Container) []string {
	ids := []isolate.ID{isolate.ID(c.Path)}
	for _, t := range c.Executor.Sorted() {
		ids = append(ids, t.ContainerID())
	}
	ids = append(ids, a.containers.Within(c.Path)...)
	slices.Sort(ids)
	dirs := []string{c.Directory}
	for _, id := range slices.Compact(ids) { // a custom executor's tasks have its own
		dirs = append(dirs, a.cfg.Disk.Scratch(id)...)
	}
	return dirs
}

// InHostNetwork are the running containers in the host's network, by ID, as
// directories of the unified hierarchy.
func (a excesses) InHostNetwork() map[string]string {
	out := map[string]string{}
	for _, c := range a.work.Outermost() {
		if dir := c.Status.Cgroups[""]; dir != "" && !isolate.OwnNetwork(c.Asked) {
			out[c.Path] = dir
		}
	}
	return out
}

// Ports are those that a container and all in it were allocated.
func (a excesses) Ports(container string) ([]resource.Range, bool) {
	c, known := a.work.ContainerAt(container)
	if !known {
		return nil, false
	}
	return c.Executor.Ports(), true
}

// Sweep removes old sandboxes.
func (a excesses) Sweep(then func()) { a.collector.Sweep(then) }

// SetDiskFull has the leader offer this agent to nobody while no task could start: it would be the emptiest
// of all, and every framework's tasks would fail there one after the other.
func (a excesses) SetDiskFull(full bool) {
	if a.full == full {
		return
	}
	a.full = full
	if full {
		a.log.Warn("disk is full: this agent is not offered until there is room", "directory", a.cfg.Dir)
	} else {
		a.log.Info("there is room on the disk again", "directory", a.cfg.Dir)
	}
	a.tellTotal()
}
