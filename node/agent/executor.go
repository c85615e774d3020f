package agent

import (
	"cmp"

	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// newExecutor builds an executor without adding it to the agent; see addExecutor. launch is nil for the executor of a
// command task.
func (a *Agent) newExecutor(f *workload.Framework, id string, launch *checkpoint.ExecutorLaunch) *workload.Executor {
	e := &workload.Executor{ID: id, Framework: f, Launch: launch, Tasks: make(map[checkpoint.Key]*workload.Task), Claim: &inventory.Claim{}}
	switch {
	case launch == nil:
		e.Runner = commandRunner{a}
	case e.AgentManaged():
		e.Control = &pod{a: a, e: e}
		e.Runner = e.Control
	default:
		e.Control = &customExecutor{a: a, e: e}
		e.Runner = e.Control
	}
	return e
}

// executorOf returns the existing executor for a task that is about to launch, or a new one. info is nil for a command
// task.
func (a *Agent) executorOf(f *workload.Framework, task *mesos.TaskInfo, info *mesos.ExecutorInfo) *workload.Executor {
	if info == nil {
		return a.newExecutor(f, task.GetTaskId().GetValue(), nil)
	}
	id := info.GetExecutorId().GetValue()
	if e := f.Executors[id]; e != nil {
		return e
	}
	return a.newExecutor(f, id, &checkpoint.ExecutorLaunch{
		FrameworkId: &mesos.FrameworkID{Value: new(f.ID)}, Info: info,
		User: new(cmp.Or(info.GetCommand().GetUser(), f.Info.GetUser())),
	})
}

// checkExecutor returns a rejection if an executor cannot accept a task or cannot be started. Mesos:
// src/slave/slave.cpp, Slave::__run.
func (a *Agent) checkExecutor(e *workload.Executor, m *protocol.RunTask) *rejection {
	known := e.Framework.Executors[e.ID]
	terminated := mesos.TaskStatus_REASON_EXECUTOR_TERMINATED
	switch {
	case e.IsCommandTask() && known != nil:
		return dropTask(e.Framework, mesos.TaskStatus_REASON_TASK_INVALID, "Cannot reuse an already existing executor for a command task")
	case e.IsCommandTask():
		return nil
	case m.LaunchExecutor != nil && m.GetLaunchExecutor() && known != nil:
		a.resolveExecutorConflict(e)
		return dropTask(e.Framework, terminated, "Master wants to launch executor, but one already exists")
	case m.LaunchExecutor != nil && !m.GetLaunchExecutor() && known == nil:
		return dropTask(e.Framework, terminated, "No executor is expected to launch and there is none running")
	case e.Exited():
		return dropTask(e.Framework, terminated, "Executor terminated")
	case e.Stop != nil:
		return dropTask(e.Framework, terminated, "Executor terminating")
	case known == nil:
		return a.checkNewExecutor(e)
	}
	return nil
}

// resolveExecutorConflict is called when the leader tries to launch an executor that already exists. The leader's
// resource accounting must then be wrong. To correct it, the agent shuts the executor down. If the executor has already
// exited, the agent reports the exit again.
func (a *Agent) resolveExecutorConflict(e *workload.Executor) {
	if e.State >= workload.ExecutorExitPersisted {
		a.sendExited(e)
		return
	}
	e.Control.Shutdown()
}

// checkNewExecutor returns a rejection if a new executor cannot be started on this agent. It also sets the executor's
// Claim field.
func (a *Agent) checkNewExecutor(e *workload.Executor) *rejection {
	info := e.Info()
	bad := func(format string, args ...any) *rejection {
		return invalidTask(mesos.TaskStatus_REASON_TASK_INVALID, format, args...)
	}
	switch {
	case !sandbox.IsValidFileName(e.ID):
		return bad("executor ID %q is not a valid directory name", e.ID)
	case e.AgentManaged() && info.GetContainer().GetTtyInfo() != nil:
		return bad("a default executor cannot have a terminal")
	case e.AgentManaged():
	case info.GetCommand() == nil:
		return bad("executor has no command")
	case spec.InvalidEnvReason(info.GetCommand()) != "":
		return bad("%s", spec.InvalidEnvReason(info.GetCommand()))
	}
	var err error
	if e.Claim, err = inventory.NewClaim(a.cfg.Dir, "executor", info.GetResources()); err != nil {
		return bad("%v", err)
	}
	if all := e.Claim.All; !a.inventory.Has(all) {
		return dropTask(e.Framework, mesos.TaskStatus_REASON_INVALID_OFFERS, "executor needs %v, which is not contained in the agent's resources %v", all.Unallocate(), a.inventory.Total)
	}
	return nil
}

// addExecutor adds an executor to the agent's state, and makes its authentication token valid.
func (a *Agent) addExecutor(e *workload.Executor) {
	a.work.AddExecutor(e)
	a.published.SetToken(e.Launch, true)
}

// removeExecutor deletes an executor after it and all its tasks have terminated.
func (a *Agent) removeExecutor(e *workload.Executor) {
	if e.Framework.Executors[e.ID] != e {
		return
	}
	delete(e.Framework.Executors, e.ID)
	a.published.SetToken(e.Launch, false)
	a.journal.Append(nil, &checkpoint.Record{Record: &checkpoint.Record_ExecutorForgotten{ExecutorForgotten: &checkpoint.ExecutorForgotten{
		FrameworkId: e.Launch.GetFrameworkId(), ExecutorId: e.Info().GetExecutorId(), ContainerId: e.Launch.ContainerId,
	}}})
	a.collector.MarkUnused(e.Launch.GetDirectory())
	a.work.DropFramework(e.Framework)
	a.published.RemoveExecutor(e.Key(), e.View())
	a.counts.ExecutorsTerminated.Add(1)
	a.containers.DeleteNested(e.Launch.GetContainerId())
	a.finishDrainIfDone()
	a.finishPurgeIfDone()
}

// abandonExecutor discards an executor that was never started and has no live task left. If the executor had already
// been added to the agent's state, its exit is reported, because a registration may have told the leader about it.
func (a *Agent) abandonExecutor(e *workload.Executor) {
	if e.IsCommandTask() || e.State > workload.ExecutorPersisted || e.HasActiveTasks() {
		return
	}
	e.Advance(workload.ExecutorExitReported)
	if e.Framework.Executors[e.ID] == e {
		a.sendExited(e)
	}
	a.releaseClaim(e.Claim)
	a.removeExecutorIfDone(e)
}

// removeExecutorIfDone removes an executor once its exit has been reported and it has no tasks.
func (a *Agent) removeExecutorIfDone(e *workload.Executor) {
	if e.State == workload.ExecutorExitReported && len(e.Tasks) == 0 {
		a.removeExecutor(e)
	}
}
