package agent

import (
	"cmp"

	"muster/node/agent/outputs"
	"muster/node/agent/spec"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
)

// volumesToChown returns the volumes whose owner must be set to a task's user. These are the task's own volumes if no
// other task uses them, and the volumes of its pod that the task mounts read-write.
func (a *Agent) volumesToChown(t *workload.Task) []volume.Volume {
	list := t.PodVolumes()
	for _, v := range t.Claim.Volumes {
		if !a.inventory.InUse(v, t.Claim, t.Executor.Claim) {
			list = append(list, v)
		}
	}
	return list
}

// applyVolumeQuotas limits each volume to its size, and returns the directories to chown to the container's user. It
// runs in a job, not on the event loop.
func (a *Agent) applyVolumeQuotas(volumes []volume.Volume) (own []string) {
	for _, v := range volumes {
		if !v.WholeDisk {
			a.sandboxes.SetQuota(v.Dir, v.Size)
		}
		if *a.cfg.SwitchUser && !v.ReadOnly {
			own = append(own, v.DataDir())
		}
	}
	return own
}

// directories returns the sandboxes that are still in use. A sandbox is in use until its container has terminated and
// the framework has acknowledged that.
func (a *Agent) directories() []string {
	all := a.containers.Directories()
	for c := range a.work.Containers() {
		all = append(all, c.Directory)
	}
	return all
}

// sandboxDir returns the sandbox path for an executor's top-level container.
func (a *Agent) sandboxDir(e *workload.Executor, container string) string {
	return a.sandboxes.ExecutorPath(a.work.AgentID, e.Framework.ID, e.ID, container)
}

func (a *Agent) executorOutputs(e *workload.Executor) []outputs.File {
	return a.cfg.Logs.Files(e.Launch.GetDirectory(), e.Launch.GetDirectory(), spec.OutputLimits(e.Info().GetCommand(), e.Info().GetContainer()))
}

func (a *Agent) taskOutputs(t *workload.Task) []outputs.File {
	if t.OutputFiles == nil {
		root := cmp.Or(t.Executor.Launch.GetDirectory(), t.Launch.GetDirectory())
		limits := spec.OutputLimits(t.Info().GetCommand(), t.Info().GetContainer())
		t.OutputFiles = a.cfg.Logs.Files(root, t.Launch.GetDirectory(), limits)
	}
	return t.OutputFiles
}

// outputs returns the output files of all running containers.
func (a *Agent) outputs() []outputs.File {
	var all []outputs.File
	for _, e := range a.work.Executors() {
		if e.Running() && !e.AgentManaged() {
			all = append(all, a.executorOutputs(e)...)
		}
	}
	for _, t := range a.work.SortedTasks() {
		if t.Phase == workload.Running && t.Executor.AgentManaged() {
			all = append(all, a.taskOutputs(t)...)
		}
	}
	return append(all, a.containers.OutputFiles()...)
}
