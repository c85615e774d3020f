package agent

import (
	"slices"
	"syscall"

	"muster/isolate"
	"muster/node/agent/spec"
	"muster/node/agent/state"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// finishTask releases a task's resources and reports its terminal status. The task's container is destroyed after the
// status has been checkpointed.
func (a *Agent) finishTask(t *workload.Task, v verdict.Verdict) {
	if t.Phase == workload.Terminated {
		return
	}
	t.SetPhase(workload.Terminated)

	// Stop the task's timers and checks, and release its resources.
	t.Kill.Stop()
	t.Restart.Stop()
	delete(a.offline.pending, t)
	t.Checks.Stop()
	a.discardHooks(t)
	if t.CompletionTimer != nil {
		t.CompletionTimer.Stop()
	}
	a.removeWaiting(t)
	a.releaseClaim(t.Claim)

	// Report the status. Once it is on disk, updatePersisted has the Runner destroy the container.
	s := a.work.Status(t, v.State, v.Source)
	s.Reason = v.Reason
	s.Message = new(v.Message)
	s.Healthy = v.Healthy
	if len(v.Labels) > 0 {
		s.Labels = &mesos.Labels{Labels: slices.Concat(s.GetLabels().GetLabels(), v.Labels)}
	}
	if len(v.Limitation) > 0 {
		s.Limitation = &mesos.TaskResourceLimitation{Resources: v.Limitation}
	}
	a.report(t, s)

	// Update everything that depended on the task or waited for its resources.
	t.Restart.NotifyWaiters(false, nil)
	if t.Executor.AgentManaged() {
		a.containers.KillNested(t.ContainerPath())
	}
	a.abandonExecutor(t.Executor)
	a.killInReplacedNetworks(t)
	a.admitWaiting()
}

// neverStarted finishes a task that was killed before its container started or restarted.
func (a *Agent) neverStarted(t *workload.Task) {
	if t.Kill.Preempted != "" {
		a.finishTask(t, verdict.Preempted(t.Framework.Info, t.Kill.Preempted))
		return
	}
	if exit := t.Restart.Exit; exit != nil {
		a.finishTask(t, t.KillVerdict(exit.Message))
		return
	}
	a.finishTask(t, verdict.ByAgent(mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH,
		"Task was killed before it started"))
}

// watch waits in the background, without a timeout, for a task's container to exit.
func (a *Agent) watch(t *workload.Task) {
	a.supervisor.AwaitExit(t.ContainerID(), func(exit isolate.Exit, err error) {
		if err != nil {
			a.containerLost(t, "its container is gone")
			return
		}
		if p, ok := t.Executor.Runner.(*pod); ok && t.Kill == nil && exit.Signal == int(syscall.SIGKILL) && !exit.OOM {
			p.checkParentExit(func() { a.exited(t, exit) })
			return
		}
		a.exited(t, exit)
	})
}

// exited gives a task its terminal status, based on how its container exited.
func (a *Agent) exited(t *workload.Task, exit isolate.Exit) {
	t.FinalMemory = state.FinalMemory{Peak: exit.PeakMem, OOM: exit.OOM}
	if t.Kill != nil {
		a.finishTask(t, t.KillVerdict(spec.DescribeExit(exit)))
		return
	}
	if exit.Code != 0 || exit.Signal != 0 {
		a.freeTrashAfterFailure(t)
	} else if t.Restart.MayBeInitStep {
		a.unidentifiedExited(t, exit)
		return
	}
	a.finishOrRestart(t, verdict.FromExit(t.Framework.Info, t.Info(), !t.Executor.IsCommandTask(), exit))
}

// containerLost finishes a task whose exit status can no longer be determined.
func (a *Agent) containerLost(t *workload.Task, why string) {
	if t.Kill != nil {
		a.finishTask(t, t.KillVerdict("Command was killed"))
		return
	}
	a.finishOrRestart(t, verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED,
		"Exit status of the command is lost: "+why))
}

// destroy destroys a container in the background, retrying until it succeeds. After a failed attempt, the container's
// resources are withheld from offers; see retainResources.
func (a *Agent) destroy(c supervise.Container, measured bool, has []*mesos.Resource) {
	a.frozen.Set(string(c.ID), false)
	a.supervisor.Destroy(c, measured, func(err error) {
		if err != nil {
			a.retainResources(c.ID, has, err)
		} else {
			a.clearLeftover(c.ID)
		}
	})
}

// removeTask deletes a terminated task that has no status updates left to send.
func (a *Agent) removeTask(t *workload.Task) {
	if a.work.Tasks[t.Key] != t {
		return
	}
	delete(a.work.Tasks, t.Key)
	t.Delivery.Stop()
	t.Framework.Tasks--
	delete(t.Executor.Tasks, t.Key)
	a.work.DropFramework(t.Framework)
	a.published.RemoveTask(t.Key, a.work.View(t), !t.Rejected)
	if t.Executor.IsCommandTask() && !t.Rejected {
		a.counts.ExecutorsTerminated.Add(1)
	}
	a.collector.MarkUnused(t.Launch.GetDirectory())
	if t.Executor.IsCommandTask() {
		a.containers.DeleteNested(t.ContainerPath())
	}
	a.shutdownIfEvacuating(t.Executor)
	a.removeExecutorIfDone(t.Executor)
	a.finishDrainIfDone()
	a.finishPurgeIfDone()
}
