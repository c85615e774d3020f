package agent

import (
	"fmt"
	"syscall"
	"time"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/checks"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/extension/generation"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// The delay before a restart doubles from minRestartDelay to maxRestartDelay. It is reset when the task has run for
// stableRunTime.
const (
	minRestartDelay = time.Second
	maxRestartDelay = 30 * time.Second
	stableRunTime   = time.Minute
)

// unhealthyWait is how long the agent must have had no leader before it restarts an unhealthy task that the framework
// would otherwise replace. A failover must not restart all instances of a service whose database is down.
const unhealthyWait = 10 * time.Second

// restartable reports whether the agent may restart t while it has no leader.
func (a *Agent) restartable(t *workload.Task) bool {
	return (t.Offline.Restart != "" || t.Offline.AfterReboot && t.Restart.Exit != nil) && a.canRunAgain(t)
}

// canRunAgain is like restartable, but ignores t's policy. A task that has never run is excluded, because its image and
// files may be incomplete.
func (a *Agent) canRunAgain(t *workload.Task) bool {
	return t.Phase != workload.Terminated && t.Kill == nil &&
		t.HasReached(mesos.TaskState_TASK_RUNNING) && !t.Framework.Shutdown && t.Executor.Stop == nil &&
		!t.Executor.Exited() && !a.purging && !a.cfg.Retired && !(a.link.Connected && a.link.RejectReason != "")
}

// finishOrRestart handles a container that has stopped without a kill request. If the task is restartable, v is
// withheld: the task terminates with it when a leader responds, and is restarted if none does.
func (a *Agent) finishOrRestart(t *workload.Task, v verdict.Verdict) {
	r := &t.Restart
	switch {
	case r.Stopping != nil && r.Stopping.HookFailed:
		v = verdict.Verdict{
			State: mesos.TaskState_TASK_FAILED, Source: mesos.TaskStatus_SOURCE_EXECUTOR, Message: r.Stopping.Reason,
		}
	case r.Stopping != nil:
		v = verdict.Verdict{
			State: mesos.TaskState_TASK_KILLED, Source: mesos.TaskStatus_SOURCE_EXECUTOR,
			Message: v.Message + "; it was killed because " + r.Stopping.Reason,
		}
		if r.Stopping.Unhealthy {
			v.Healthy = new(false)
		}
	case v.State == mesos.TaskState_TASK_FINISHED && t.Hooks != nil && !t.HasReached(mesos.TaskState_TASK_RUNNING):
		v.State = mesos.TaskState_TASK_FAILED
		v.Message += " before its post_start hooks had finished"
	}
	if !a.restartable(t) || v.State == mesos.TaskState_TASK_FINISHED && t.Offline.Restart != tasklabel.RestartAlways {
		a.finishTask(t, v)
		return
	}
	if t.Offline.Restart == "" { // the start after a reboot has failed, which is not an exit of the command
		v.Reason = r.Exit.Reason
	}
	a.scheduleRestart(t, v)
}

// scheduleRestart withholds v, and restarts the task unless a leader responds first.
func (a *Agent) scheduleRestart(t *workload.Task, v verdict.Verdict) {
	r := &t.Restart
	if t.Phase == workload.Running && time.Since(t.Container.Started) >= stableRunTime {
		r.Delay = 0
	}
	r.Stop()
	r.Exit, r.ExitTime, r.Stopping, r.MayBeInitStep = &v, time.Now(), nil, false
	r.Delay = min(max(2*r.Delay, minRestartDelay), maxRestartDelay)
	t.SetPhase(workload.WaitingForRestart)
	t.Checks.Stop()
	a.discardHooks(t)
	a.containers.KillNested(t.ContainerPath())
	a.published.PutTask(t.Key, a.work.View(t))
	wait := leaderWait
	if !a.link.Connected {
		wait -= a.offlineFor()
	}
	r.Timer = a.loop.After(max(r.Delay, wait), func() { a.restartLocally(t) })
	a.awaitLeader(t)
}

// restartLocally starts a task's container again, with the same ID and sandbox.
func (a *Agent) restartLocally(t *workload.Task) {
	if t.Phase != workload.WaitingForRestart || t.Kill != nil {
		return
	}
	if a.cfg.IsClone != nil && a.cfg.IsClone() { // the original machine runs this task
		t.Restart.Timer = a.loop.After(maxRestartDelay, func() { a.restartLocally(t) })
		return
	}
	if a.startup.Awaited(orderedTask(t)) != "" { // in this phase, a leader does not mistake the task for a running one
		t.Restart.Timer = a.loop.After(dependencyPoll, func() { a.restartLocally(t) })
		return
	}
	a.log.Warn("restarting task because the agent has no leader", "framework_id", t.Key.Framework,
		"task_id", t.Key.Task, "cause", t.Restart.Exit.Message)
	t.Checks, t.StepsDone = checks.Checks{}, 0
	t.Executor.Runner.Run(t)
}

// restartFailed schedules another attempt. The reason is not a launch failure, from which a framework may conclude that
// the task has never written to its volumes.
func (a *Agent) restartFailed(t *workload.Task, err error) {
	v := verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED,
		"Failed to restart container: "+isolate.StartFailureReason(err))
	v.Labels = generation.FailureLabels(err)
	t.Restart.NotifyWaiters(false, fmt.Errorf("%w: %s", ErrRestartFailed, isolate.StartFailureReason(err)))
	a.finishOrRestart(t, v)
}

// recordRestart counts a restart that has succeeded. The task's next status update reports it.
func (a *Agent) recordRestart(t *workload.Task) {
	r := &t.Restart
	r.History = tasklabel.OfflineRestarts{Count: r.History.Count + 1, Time: r.ExitTime, Cause: r.Exit.Message}
	r.Exit, r.Pending = nil, false
	a.journal.TryAppend(func(err error) { // a crash loop must not use up the journal's reserved space
		if err != nil {
			a.log.Warn("failed to checkpoint task restart", "framework_id", t.Key.Framework, "task_id", t.Key.Task,
				"err", err)
		}
	}, restartsRecord(t))
}

func restartsRecord(t *workload.Task) *checkpoint.Record {
	r := &t.Restart
	return &checkpoint.Record{Record: &checkpoint.Record_Restarts{Restarts: &checkpoint.Restarts{
		FrameworkId: t.Launch.GetFrameworkId(), TaskId: t.Info().GetTaskId(), Count: new(uint32(r.History.Count)),
		TimeNanoseconds: new(r.History.Time.UnixNano()), Cause: new(r.History.Cause), Pending: new(r.Pending),
	}}}
}

// reportRestarts arranges a status update if a running task has restarts that no update has reported.
func (a *Agent) reportRestarts(t *workload.Task) {
	if t.Restart.History.Count > tasklabel.OfflineRestartsOf(t.Updates[len(t.Updates)-1].Status).Count {
		t.Checks.PendingReason = mesos.TaskStatus_REASON_AGENT_DISCONNECTED.Enum()
		a.awaitLeader(t)
	}
}

// restartIfUnhealthy stops a task that has failed too many health checks while the agent has no leader, so that it is
// restarted. It reports whether it did.
func (a *Agent) restartIfUnhealthy(t *workload.Task) bool {
	if !t.Checks.Failing() || a.link.Connected || !a.restartable(t) ||
		!t.Checks.Fatal(t.Info()) && a.offlineFor() < unhealthyWait {
		return false
	}
	a.stopForRestart(t, workload.RestartCause{Reason: "its " + t.Checks.UnhealthyReason, Unhealthy: true})
	return true
}

// stopForRestart stops a running task's container within its grace period. Unlike a kill, this is not checkpointed: the
// next daemon finds a container that runs or has exited, and decides again.
func (a *Agent) stopForRestart(t *workload.Task, cause workload.RestartCause) {
	t.Checks.Stop()
	t.Checks.PendingReason = nil
	a.cancelPostStart(t)
	t.Restart.Stopping = &cause
	a.published.PutTask(t.Key, a.work.View(t)) // the site's other nodes stop sending new connections
	if cause.HookFailed || !a.runPreStop(t, a.gracePeriod(t, nil), func(time.Time) { a.signalForRestart(t) }) {
		a.signalForRestart(t)
	}
}

// signalForRestart sends SIGTERM, and SIGKILL after the grace period.
func (a *Agent) signalForRestart(t *workload.Task) {
	r := &t.Restart
	a.supervisor.Signal(t.SupervisorHandle(), syscall.SIGTERM)
	r.Timer = a.loop.After(a.gracePeriod(t, nil), func() {
		if r.Stopping != nil && t.Phase == workload.Running {
			a.supervisor.Signal(t.SupervisorHandle(), syscall.SIGKILL)
		}
	})
}

// recoverAfterReboot restarts or terminates a task whose container was lost in a reboot.
func (a *Agent) recoverAfterReboot(t *workload.Task) {
	if !a.survivesReboot(t) {
		a.finishAfterReboot(t)
		return
	}
	a.claimResources(t)
	if t.Offline.Restart != tasklabel.RestartAlways { // the next daemon could mistake the shutdown for a final exit
		t.Restart.Pending = true
		a.journal.Append(nil, restartsRecord(t))
	}
	a.scheduleRestart(t, verdict.MachineRestarted())
}

// resumeRestart repeats a restart that the previous daemon has not completed, and reports whether there is one. The
// task's container is then an init step's, or predates a reboot. found is zero if its status is unavailable.
func (a *Agent) resumeRestart(t *workload.Task, found isolate.Status) bool {
	r := &t.Restart
	if found.Boot == a.boot && !found.InitStep { // the command has started since, even if the journal lacks that
		r.Pending = false
	}
	if !r.Pending && !found.InitStep || !a.canRunAgain(t) {
		return false
	}
	a.supervisor.Signal(t.SupervisorHandle(), syscall.SIGKILL) // a leader may replace the task before the next attempt
	a.scheduleRestart(t, verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_AGENT_RESTARTED,
		"The agent was restarted before the task's command ran again"))
	return true
}

// unidentifiedExited handles the success of a container that retryTaskStatus has not identified yet.
func (a *Agent) unidentifiedExited(t *workload.Task, exit isolate.Exit) {
	t.Restart.MayBeInitStep = false
	a.supervisor.ReadStatus(t.SupervisorHandle(), func(s isolate.Status, err error) {
		switch {
		case t.Phase == workload.Terminated: // with its executor, in the meantime
		case t.Kill == nil && (err != nil || s.InitStep):
			a.containerLost(t, "the container that exited may have run an init step")
		default:
			a.exited(t, exit)
		}
	})
}

// survivesReboot reports whether t may be restarted after a reboot. A task with a time limit may not, because the time
// that the machine was off is unknown.
func (a *Agent) survivesReboot(t *workload.Task) bool {
	return (t.Offline.Restart != "" || t.Offline.AfterReboot) && a.canRunAgain(t) && t.Offline.StopAfter == 0 &&
		a.inventory.Has(t.Claim.All) && a.inventory.Has(t.Executor.Claim.All)
}

// restartableExecutor reports whether e has live tasks and all of them satisfy ok.
func restartableExecutor(e *workload.Executor, ok func(*workload.Task) bool) bool {
	for _, t := range e.Tasks {
		if t.Phase != workload.Terminated && !ok(t) {
			return false
		}
	}
	return e.HasActiveTasks()
}

// restartablePod reports whether the agent may restart all of e's live tasks, including those that it is still recovering.
func (a *Agent) restartablePod(e *workload.Executor) bool {
	return restartableExecutor(e, func(t *workload.Task) bool {
		return a.restartable(t) || t.Restart.Pending && a.canRunAgain(t)
	})
}

// executorStopped handles the exit of an executor's container. The exit of a pod whose tasks are all restartable is
// withheld. Its tasks have died with it, and the first one to restart also restarts the pod's container.
func (a *Agent) executorStopped(e *workload.Executor, exit isolate.Exit) {
	restartable := a.restartablePod(e)
	if restartable && e.State == workload.ExecutorStarting {
		return // the agent is still reattaching to the container, and will then see its exit
	}
	if e.State != workload.ExecutorRunning || !restartable {
		a.executorExited(e, exit)
		return
	}
	e.PendingExit = &exit
	a.published.PutExecutor(e.Key(), e.View())
	for _, t := range e.SortedTasks() {
		if t.Phase == workload.WaitingForExecutor {
			a.finishOrRestart(t, verdict.ByAgent(mesos.TaskState_TASK_FAILED,
				mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "The pod's container has stopped: "+exit.Message))
		}
	}
}
