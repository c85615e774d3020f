package agent

import (
	"path/filepath"
	"slices"
	"syscall"

	"muster/isolate"
	"muster/isolate/writable"
	"muster/node/agent/diskspace"
	"muster/node/agent/limitation"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// limitedContainers exposes the agent's running containers to limitation.Watcher.
type limitedContainers struct{ *Agent }

// Terminate immediately terminates a container that exceeds its allocation. The container belongs either to a command
// task, or to an executor whose tasks are all terminated with it. The terminal status is checkpointed before the
// container is destroyed. Mesos: src/slave/slave.cpp, Slave::executorTerminated, for a ContainerLimitation.
func (a limitedContainers) Terminate(x limitation.Violation) {
	c, known := a.work.ContainerAt(x.Container)
	if !known {
		return // the container has already terminated
	}
	for _, r := range x.Resources {
		if volume := r.GetDisk().GetPersistence(); volume != nil && isKubernetesNode(c.Executor) {
			a.evictVolumeUsers(c.Executor, volume.GetId(), x.Message)
			return
		}
	}
	v := verdict.Verdict{State: mesos.TaskState_TASK_FAILED, Source: mesos.TaskStatus_SOURCE_AGENT,
		Reason: x.Reason.Enum(), Message: x.Message, Limitation: x.Resources}
	switch r := c.Executor.Runner.(type) {
	case *customExecutor:
		r.terminate(v)
	case *pod:
		a.terminateExecutor(c.Executor, v, isolate.Exit{Signal: int(syscall.SIGKILL)})
	default:
		for _, t := range c.Executor.SortedTasks() {
			if t.Phase == workload.Running && t.Kill == nil {
				a.finishOverLimit(t, v, x.DiscardLayer)
			}
		}
	}
}

// finishOverLimit terminates a command task. If its own files use too much disk space, it first discards the task's
// persistent writable layer, because the termination would otherwise free nothing.
func (a *Agent) finishOverLimit(t *workload.Task, v verdict.Verdict, discardLayer bool) {
	layer, container := t.WritableLayer(), t.ContainerID()
	if !discardLayer {
		a.finishTask(t, v)
		return
	}
	v.Message += "; its files outside volumes are deleted"
	a.loop.Spawn(func() {
		for _, dir := range a.cfg.Disk.Scratch(container) {
			if err := writable.Discard(dir, layer); err != nil {
				a.log.Warn("failed to discard a writable layer", "container_id", container, "err", err)
			}
		}
		a.loop.Post(func() { a.finishTask(t, v) })
	})
}

// DiskAllocations returns the disk allocations of all running containers.
func (a limitedContainers) DiskAllocations() (all []*limitation.DiskAllocation) {
	for _, c := range a.work.TopLevelContainers() {
		resources := slices.Clone(c.Executor.Info().GetResources())
		for _, t := range c.Executor.SortedTasks() {
			if t.Phase != workload.Terminated {
				resources = append(resources, t.Info().GetResources()...)
			}
		}
		for _, m := range limitation.DiskAllocations(a.cfg.Dir, c.Path, a.writableDirs(c), resources) {
			m.Owner = describeOwner(c)
			m.EvictsTasks = isKubernetesNode(c.Executor)
			if m.Volume == "" {
				m.LayerDirs = a.layerDirs(c)
			}
			all = append(all, m)
		}
	}
	return all
}

// describeOwner names a container by its first unfinished task, or else by its executor.
func describeOwner(c workload.Container) string {
	for _, t := range c.Executor.SortedTasks() {
		if t.Phase != workload.Terminated {
			return "task " + t.Info().GetTaskId().GetValue()
		}
	}
	return "executor " + c.Executor.Info().GetExecutorId().GetValue()
}

// layerDirs returns the paths that may hold a container's persistent writable layer.
func (a limitedContainers) layerDirs(c workload.Container) (dirs []string) {
	for _, t := range c.Executor.SortedTasks() {
		if layer := t.WritableLayer(); layer != "" {
			for _, scratch := range a.cfg.Disk.Scratch(t.ContainerID()) {
				dirs = append(dirs, writable.Dir(scratch, layer))
			}
		}
	}
	return dirs
}

// writableDirs returns the directories that count against a container's disk quota: its sandbox, and the scratch
// directories of the container and of all containers nested in it.
func (a limitedContainers) writableDirs(c workload.Container) []string {
	ids := []isolate.ID{isolate.ID(c.Path)}
	for _, t := range c.Executor.SortedTasks() {
		ids = append(ids, t.ContainerID())
	}
	ids = append(ids, a.containers.NestedIDs(c.Path)...)
	slices.Sort(ids)
	dirs := []string{c.Directory}
	if at, ok := a.nodeStates[c.Executor.Framework.ID]; ok {
		dirs = append(dirs, filepath.Join(a.volumes.GroupDir(at.Group), at.Path))
	}
	for _, id := range slices.Compact(ids) { // the tasks of a custom executor share its container ID
		dirs = append(dirs, a.cfg.Disk.Scratch(id)...)
	}
	return dirs
}

// InHostNetwork returns the cgroup v2 directory of each running container in the host's network, by container ID.
func (a limitedContainers) InHostNetwork() map[string]string {
	out := map[string]string{}
	for _, c := range a.work.TopLevelContainers() {
		if dir := c.Status.Cgroups[""]; dir != "" && !isolate.NeedsNetworkNamespace(c.Requested) {
			out[c.Path] = dir
		}
	}
	return out
}

// Ports returns the ports allocated to a container and its tasks.
func (a limitedContainers) Ports(container string) ([]resource.Range, bool) {
	c, known := a.work.ContainerAt(container)
	if !known {
		return nil, false
	}
	return c.Executor.Ports(), true
}

// KeepReserve frees space on the work directory's disk. It runs in a job.
func (a limitedContainers) KeepReserve(upTo diskspace.Level) bool {
	if a.missingBytes(a.cfg.Dir, max(*a.cfg.Disk.Reserve, kubeletReserve), 0)() <= 0 {
		return true
	}
	a.preventPodEvictions()
	return a.keepFree(a.cfg.Dir, *a.cfg.Disk.Reserve, upTo)
}

// SetDiskFull tells the leader to stop or resume offering this agent's resources. An agent with a full disk cannot
// start tasks. If it were still offered, it would soon have the most free resources, and frameworks would keep sending
// it tasks that fail.
func (a limitedContainers) SetDiskFull(full bool) {
	if a.diskFull == full {
		return
	}
	a.diskFull = full
	if full {
		a.log.Warn("disk is full; this agent's resources are not offered until space is freed", "directory", a.cfg.Dir)
	} else {
		a.log.Info("disk has free space again", "directory", a.cfg.Dir)
	}
	a.reportCapacityChange()
}
