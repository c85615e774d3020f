package agent

import (
	"fmt"
	"slices"

	"muster/isolate"
	"muster/node/agent/limitation"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// startExecutor starts an executor's container in a background job, and calls started once the container is running. If
// the container already exists, startExecutor reattaches to it. own lists the volumes to chown to the executor's user.
func (a *Agent) startExecutor(e *workload.Executor, own []volume.Volume, started func(s isolate.Status, measured bool)) {
	restart := e.PendingExit != nil
	if restart {
		e.BeginRestart()
	}
	e.Advance(workload.ExecutorStarting)
	e.Allocation = e.RequiredAllocation()
	e.Allocation.ExtraTasks = 0 // a container starts with the process limit for one task
	a.published.PutExecutor(e.Key(), e.View())
	spec := a.work.ExecutorSpec(e)
	a.mountNodeState(e, &spec)
	spec.Restart = restart
	if tasks := e.SortedTasks(); len(tasks) > 0 { // the network of a pod belongs to its executor
		spec.Egress = a.egressOf(tasks[0])()
	}
	prepare := a.prepare(e.Launch.GetUser(), own, e.SortedTasks()...)
	e.Cancel = a.supervisor.Start(e.Framework.ID, spec, prepare, func(s isolate.Status, measured bool, err error) {
		switch {
		case e.Exited(): // the executor was declared exited while its container was starting
			a.destroy(e.SupervisorHandle(), measured, e.Info().GetResources())
		case err != nil && !restart && slices.ContainsFunc(e.SortedTasks(), hasRun):
			// The reattach has failed, but the pod may still be running. Wait will report its exit.
			a.log.Warn("failed to reattach to pod", "container_id", e.ContainerID(), "err", err)
			started(withoutProcess(e.Container), false)
			a.retryExecutorStatus(e)
		case err != nil && restart:
			e.Advance(workload.ExecutorRunning)
			a.executorStopped(e, isolate.Exit{Message: isolate.StartFailureReason(err), Lost: true})
		case err != nil:
			if e.Stop == nil {
				a.counts.LaunchFailures.Add(1)
			}
			a.executorExited(e, isolate.Exit{Message: isolate.StartFailureReason(err), Lost: true})
		default:
			started(s, measured)
		}
	})
}

func hasRun(t *workload.Task) bool { return t.HasReached(mesos.TaskState_TASK_RUNNING) }

// executorAttached records that an executor's container has started, and waits for its exit in the background.
func (a *Agent) executorAttached(e *workload.Executor, s isolate.Status, measured bool) {
	e.Advance(workload.ExecutorRunning)
	e.Container, e.Measured = s, measured
	a.supervisor.AwaitExit(e.ContainerID(), func(exit isolate.Exit, err error) {
		if err != nil {
			exit = isolate.Exit{Lost: true, Message: "its container is gone"}
		}
		a.executorStopped(e, exit)
	})
	a.published.PutExecutor(e.Key(), e.View())
}

// resizeExecutor adjusts the resources, limits and volumes of an executor's container to match its current tasks. It
// reports whether a resize is in progress. If this call starts the resize, the callback runs when the resize is
// complete. If the resize fails, the tasks that were waiting for it are dropped.
func (a *Agent) resizeExecutor(e *workload.Executor, then func()) bool {
	want, old := e.RequiredAllocation(), e.Allocation
	if e.Resizing || want.Equal(old) {
		return e.Resizing
	}
	e.Resizing = true
	var own []volume.Volume
	var waiting []*workload.Task
	for _, t := range e.SortedTasks() {
		if t.Phase == workload.WaitingForExecutor {
			own, waiting = append(own, a.volumesToChown(t)...), append(waiting, t)
		}
	}
	added := slices.DeleteFunc(slices.Clone(want.Volumes), func(v volume.Volume) bool {
		return slices.Contains(old.Volumes, v)
	})
	useVolumes := a.useVolumes(waiting...)
	a.supervisor.Control(e.Framework.ID, func() {
		_, disk := limitation.SandboxDisk(want.Resources.Proto())
		a.sandboxes.SetQuota(e.Launch.GetDirectory(), disk)
		err := a.driver.Resize(e.ContainerID(), want.Resources, want.Limits)
		if err == nil && want.ExtraTasks != old.ExtraTasks {
			err = a.driver.ScaleProcessLimit(e.ContainerID(), 1+want.ExtraTasks)
		}
		if err == nil && !e.AgentManaged() {
			err = a.volumes.Verify(volume.Mounts(added))
		}
		if err == nil && !e.AgentManaged() {
			err = useVolumes() // records their use, so it must not run for a volume that failed the check
		}
		if err == nil && !e.AgentManaged() {
			from, to := a.volumes.Resolve(volume.Mounts(old.Volumes)), a.volumes.Resolve(volume.Mounts(want.Volumes))
			err = a.driver.Remount(e.ContainerID(), from, to, a.applyVolumeQuotas(own))
		}
		if a.ctx.Err() == nil {
			a.loop.Post(func() {
				e.Resizing, e.Allocation = false, want
				if err != nil && e.Running() {
					a.log.Warn("failed to update container resources", "container_id", e.ContainerID(), "err", err)
					a.dropWaitingTasks(e, err)
				}
				then()
			})
		}
	})
	return true
}

func (a *Agent) dropWaitingTasks(e *workload.Executor, err error) {
	for _, t := range e.SortedTasks() {
		if t.Phase == workload.WaitingForExecutor {
			a.dropWithUpdateFailure(t, err.Error())
		}
	}
}

// dropWithUpdateFailure drops a task because the executor's container could not be resized for it.
func (a *Agent) dropWithUpdateFailure(t *workload.Task, why string) {
	a.finishTask(t, verdict.ByAgent(verdict.DroppedState(t.Framework.Info),
		mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED,
		fmt.Sprintf("Failed to update resources for container: %s", why)))
}

// terminateExecutor marks an executor as exited, and terminates all its tasks with the given verdict. The executor's
// container is destroyed afterwards.
func (a *Agent) terminateExecutor(e *workload.Executor, v verdict.Verdict, exit isolate.Exit) {
	e.Stop = &workload.ExecutorStop{Verdict: &v}
	a.executorExited(e, exit)
}

// executorExited records an executor's exit and terminates all of its remaining tasks.
func (a *Agent) executorExited(e *workload.Executor, exit isolate.Exit) {
	if e.Exited() {
		return
	}
	if e.State == workload.ExecutorStarting {
		e.Cancel(errKilled)
	}
	e.Advance(workload.ExecutorExited)
	e.PendingExit = nil
	e.Status = verdict.WaitStatus(exit)
	e.Control.Exited()
	v := verdict.Executor{
		Framework: e.Framework.Info, Resources: e.Allocation.Resources, Ran: e.Container.PID != 0,
		LostAgent: e.Control.MayHaveLostAgent(),
	}.TaskVerdict(exit)
	if e.Stop != nil && e.Stop.Verdict != nil {
		v = *e.Stop.Verdict
	}
	if c, ok := e.Runner.(*customExecutor); ok && c.session == unsubscribed && e.Container.PID != 0 {
		v.Message += a.work.UnreachableAgentHint(e)
	}
	for _, t := range e.SortedTasks() {
		if t.Phase == workload.Starting {
			t.Cancel(errKilled)
		}
		if t.Kill != nil && e.AgentManaged() {
			a.finishTask(t, t.KillVerdict(v.Message))
		} else {
			a.finishTask(t, v)
		}
	}
	a.containers.KillNested(e.Launch.GetContainerId())
	a.releaseClaim(e.Claim)
	a.admitWaiting()
	a.published.PutExecutor(e.Key(), e.View())
	change := e.NewChange()
	change.Status = &e.Status
	a.journal.Append(a.loop.Callback(func() { a.executorExitPersisted(e) }), workload.ChangeRecord(change))
	a.log.Info("executor ended", "framework_id", e.Framework.ID, "executor_id", e.ID, "status", e.Status, "message", v.Message)
}

// executorExitPersisted destroys an executor's container and reports the exit to the leader. It is called once the
// termination of the executor and its tasks has been checkpointed.
func (a *Agent) executorExitPersisted(e *workload.Executor) {
	e.Advance(workload.ExecutorExitPersisted)
	a.destroy(e.SupervisorHandle(), e.Measured, e.Info().GetResources())
	a.reportExit(e)
}

// reportExit reports an executor's exit to the leader, provided that the exit has been checkpointed. If the report
// cannot be sent now, it is sent after the next registration.
func (a *Agent) reportExit(e *workload.Executor) {
	if e.State != workload.ExecutorExitPersisted {
		return
	}
	if a.purging || e.Framework.Shutdown || a.link.Registered && a.sendExited(e) {
		e.Advance(workload.ExecutorExitReported)
	}
	a.removeExecutorIfDone(e)
}

func (a *Agent) sendExited(e *workload.Executor) bool {
	return a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorExited{ExecutorExited: &protocol.ExecutorExited{
		FrameworkId: e.Launch.GetFrameworkId(), ExecutorId: e.Info().GetExecutorId(), Status: new(e.Status),
	}}})
}
