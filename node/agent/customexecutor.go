package agent

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/executorstream"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// customExecutor runs an executor binary that the framework supplies. The executor and its tasks share one container.
// The executor starts and kills the tasks itself, in response to events from the executor API. Tasks wait until the
// executor has subscribed.
//
// Two things differ from Mesos. A disconnected executor does not miss a LAUNCH event. The subscription timeout starts
// only when the container is running, so it does not include the image download.
//
// If a later task has a persistent volume, the volume is mounted into the running container before the task is
// delivered, and is unmounted after the task terminates.
type customExecutor struct {
	a *Agent
	e *workload.Executor

	events  *executorstream.Stream // nil while the executor is disconnected
	session session
	timer   *time.Timer // subscription timeout, or deadline for a forced kill
}

// session is the state of an executor's subscription to this daemon.
type session int

const (
	unsubscribed session = iota // the executor has never subscribed
	subscribing                 // the executor may make calls, but its subscription is not checkpointed yet
	idle                        // subscription is checkpointed; no task was delivered yet
	serving                     // at least one task was delivered
	resumable                   // the executor subscribed before the daemon restarted and must resubscribe
)

// mayCall reports whether the executor may make API calls, which requires that it has subscribed to this daemon.
func (s session) mayCall() bool { return s == subscribing || s == idle || s == serving }

// persisted reports whether the subscription has been checkpointed.
func (s session) persisted() bool { return s >= idle }

// Run launches a task on the executor. The first task also starts the executor. A later task is delivered as soon as
// the executor is ready.
func (c *customExecutor) Run(t *workload.Task) {
	switch {
	case c.e.Exited() || c.e.Stop != nil:
		c.a.finishTask(t, verdict.ByAgent(verdict.DroppedState(t.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Executor terminated"))
		return
	case c.volumeConflict(t) != "":
		c.a.dropWithUpdateFailure(t, c.volumeConflict(t))
		return
	}
	t.SetPhase(workload.WaitingForExecutor)
	if !c.groupReady(t) {
		return
	}
	c.a.published.PutTask(t.Key, c.a.work.View(t))
	if c.e.State < workload.ExecutorStarting {
		c.start()
	} else {
		c.deliver()
	}
}

// groupReady reports whether all other tasks in a task's group are also waiting for the executor.
func (c *customExecutor) groupReady(t *workload.Task) bool {
	return !slices.ContainsFunc(c.e.GroupSiblings(t), func(o *workload.Task) bool { return o.Phase != workload.WaitingForExecutor })
}

// volumeConflict returns the reason why a task's volumes cannot be mounted in the executor's container, or "" if they
// can. Volumes must not overlap each other. Once the container has started, new volumes can be mounted only inside its
// sandbox.
func (c *customExecutor) volumeConflict(t *workload.Task) string {
	others := c.e.VolumesWithout(t)
	for _, v := range t.Claim.Volumes {
		if slices.Contains(others, v) {
			continue
		}
		for _, o := range others {
			if v.Overlaps(o) {
				return fmt.Sprintf("its volume is to be mounted at %q, but its executor has another one at %q", v.Target, o.Target)
			}
		}
		if path.IsAbs(v.Target) && c.e.State >= workload.ExecutorStarting && !slices.Contains(c.e.Allocation.Volumes, v) {
			return fmt.Sprintf("cannot mount the volume at %q: a running executor can only be given volumes inside its sandbox", v.Target)
		}
	}
	return ""
}

func (c *customExecutor) start() {
	var own []volume.Volume // volumes to chown to the executor's user
	for _, t := range c.e.SortedTasks() {
		if t.Claim.Acquired() {
			own = append(own, c.a.volumesToChown(t)...)
		}
	}
	for _, v := range c.e.Claim.Volumes {
		if !c.a.inventory.InUse(v, c.e.Claim) {
			own = append(own, v)
		}
	}
	c.a.startExecutor(c.e, own, func(s isolate.Status, measured bool) {
		c.attached(s, measured, c.a.cfg.RegistrationTimeout, verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_REGISTRATION_TIMEOUT,
			"Executor did not register within "+mesos.FormatDuration(c.a.cfg.RegistrationTimeout)))
	})
}

// attached is called once the executor's container is known to have started. If the executor does not subscribe within
// timeout, it is killed, and its tasks get the terminal status in timeoutVerdict.
func (c *customExecutor) attached(s isolate.Status, measured bool, timeout time.Duration, timeoutVerdict verdict.Verdict) {
	a, e := c.a, c.e
	a.executorAttached(e, s, measured)
	a.outputWatcher.ContainerStarted(a.executorOutputs(e))
	if e.Stop != nil {
		stopTimer(c.timer)
		c.timer = a.loop.After(max(time.Until(e.Stop.Deadline), 0), c.killNow)
		return
	}
	if !c.session.mayCall() {
		c.startSubscribeTimer(timeout, timeoutVerdict)
	}
	for _, t := range e.SortedTasks() {
		c.updateChecks(t, true)
		a.watchTaskCgroups(t)
		a.enforcePreemption(t)
	}
	c.deliver() // the executor may have subscribed before its start was reported
}

// startSubscribeTimer kills the executor unless it subscribes within timeout. The timer restarts if the container was
// frozen in that time.
func (c *customExecutor) startSubscribeTimer(timeout time.Duration, timeoutVerdict verdict.Verdict) {
	began := time.Now()
	c.timer = c.a.loop.After(timeout, func() {
		switch {
		case c.session.mayCall():
		case c.a.frozen.FrozenSince(c.e.Launch.GetContainerId(), began):
			c.startSubscribeTimer(timeout, timeoutVerdict)
		default:
			c.terminate(timeoutVerdict)
		}
	})
}

// terminate kills the executor immediately. The given verdict becomes the terminal status of its tasks.
func (c *customExecutor) terminate(v verdict.Verdict) {
	if c.e.Exited() || c.e.Stop != nil && c.e.Stop.Verdict != nil {
		return
	}
	c.a.log.Warn("stopping executor", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID, "reason", v.Message)
	c.stop(0, &v)
}

// Shutdown asks the executor to exit, and kills it when its grace period expires.
func (c *customExecutor) Shutdown() { c.stop(c.a.work.ShutdownGracePeriod(c.e), nil) }

// stop shuts the executor down within the given grace period. It first queues a journal record of the shutdown, but
// stops the executor even if that record cannot be written.
func (c *customExecutor) stop(grace time.Duration, v *verdict.Verdict) {
	a, e := c.a, c.e
	if e.Exited() || e.Stop != nil && v == nil {
		return
	}
	now := time.Now()
	e.Stop = &workload.ExecutorStop{Deadline: now.Add(grace), Verdict: v}
	change := e.NewChange()
	change.ShutdownNanoseconds, change.GraceNanoseconds = new(now.UnixNano()), new(int64(grace))
	if v != nil {
		change.State, change.Reason, change.Message = v.State.Enum(), v.Reason, &v.Message
	}
	a.journal.Append(nil, workload.ChangeRecord(change))
	stopTimer(c.timer)
	switch {
	case e.State < workload.ExecutorStarting:
		a.executorExited(e, isolate.Exit{Lost: true, Message: "it was not started"})
	case e.State == workload.ExecutorStarting:
		e.Cancel(errKilled)
		c.timer = a.loop.After(grace, c.killNow)
	case grace > 0 && c.session.persisted():
		c.events.Shutdown()
		c.timer = a.loop.After(grace, c.killNow)
	default:
		c.killNow()
	}
}

// killNow kills the executor's container with SIGKILL.
func (c *customExecutor) killNow() {
	if !c.e.Running() {
		return // the container is still starting, and is killed as soon as it has started
	}
	c.a.supervisor.ForceKill(c.e.SupervisorHandle(), c.e.Running, func(t *time.Timer) { c.timer = t }, func(left error) {
		if left == nil {
			c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "its container was destroyed"})
			return
		}
		has := slices.Clone(c.e.Info().GetResources())
		for _, t := range c.e.SortedTasks() {
			if t.Claim.Acquired() {
				has = append(has, t.Info().GetResources()...)
			}
		}
		c.a.retainResources(c.e.ContainerID(), has, left)
		c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "it was killed, but has not exited: " + left.Error()})
	})
}

// MayHaveLostAgent reports whether the executor may have exited because the previous daemon stopped. Executors do so if
// their framework has checkpointing disabled. Any status updates that the executor had not sent yet are lost.
func (c *customExecutor) MayHaveLostAgent() bool {
	return c.session == resumable && !c.e.Framework.Info.GetCheckpoint()
}

func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}

func (c *customExecutor) Exited() {
	stopTimer(c.timer)
	c.closeStream()
}

// deliver sends the waiting tasks to the executor, after resizing its container for them.
func (c *customExecutor) deliver() {
	if !c.e.Running() || c.e.Stop != nil || c.a.resizeExecutor(c.e, c.deliver) || c.events == nil || !c.session.persisted() {
		return
	}
	for _, t := range c.e.SortedTasks() {
		if t.Phase == workload.WaitingForExecutor && c.groupReady(t) {
			c.launchTasks(append([]*workload.Task{t}, c.e.GroupSiblings(t)...), t.Launch.Group != nil)
		}
	}
}

// launchTasks sends the executor a LAUNCH or LAUNCH_GROUP event.
func (c *customExecutor) launchTasks(tasks []*workload.Task, group bool) {
	c.session = serving
	slices.SortFunc(tasks, workload.ByOrder)
	var infos []*mesos.TaskInfo
	for _, t := range tasks {
		t.SetPhase(workload.Running)
		c.a.watchTaskCgroups(t)
		infos = append(infos, infoForExecutor(t))
		c.a.published.PutTask(t.Key, c.a.work.View(t))
	}
	if group {
		c.events.LaunchGroup(infos)
	} else {
		c.events.Launch(infos[0])
	}
}

// Kill forwards the kill to the executor. If the task has not been delivered yet, the agent reports it as killed.
func (c *customExecutor) Kill(t *workload.Task) {
	if t.Phase == workload.Running {
		c.events.Kill(t.Info().GetTaskId(), t.Kill.Policy)
		c.a.enforcePreemption(t)
		return
	}
	c.a.finishTask(t, verdict.ByAgent(mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH, "Killed before delivery to the executor"))
}

// stopIfIdle shuts the executor down if it has never received a task and no task is waiting for it. It reports whether
// it shut the executor down.
func (c *customExecutor) stopIfIdle() bool {
	if c.session >= serving || c.e.HasActiveTasks() {
		return false
	}
	c.Shutdown()
	return true
}

// TaskTerminated removes a terminated task's resources from the executor's container. If the task belongs to a group
// that has not been delivered yet, the other tasks of the group are terminated too, because a group must be delivered
// as a whole.
func (c *customExecutor) TaskTerminated(t *workload.Task) {
	s := t.Updates[len(t.Updates)-1].Status
	for _, o := range c.e.GroupSiblings(t) {
		if o.Phase == workload.WaitingForExecutor || o.Phase == workload.WaitingForResources {
			v := verdict.ByAgent(s.GetState(), s.GetReason(), fmt.Sprintf("Task '%s' of its group was not started: %s", t.Key.Task, s.GetMessage()))
			v.Reason = s.Reason
			c.a.finishTask(o, v)
		}
	}
	if !c.stopIfIdle() {
		c.deliver()
	}
}

// RecoverExecutor resumes an executor that a previous daemon launched. If the executor had subscribed, it must
// resubscribe before a timeout. If it had not, it is started again; the start reattaches to the executor's container if
// that already exists.
func (c *customExecutor) RecoverExecutor(rebooted bool) {
	a, e := c.a, c.e
	switch {
	case e.Exited():
		a.executorExitPersisted(e)
	case rebooted:
		a.terminateExecutor(e, verdict.MachineRestarted(), isolate.Exit{Lost: true})
	case c.session == unsubscribed && !e.HasActiveTasks():
		a.executorExited(e, isolate.Exit{Lost: true, Message: "it was no longer needed"})
	default:
		a.inventory.Acquire(e.Claim)
		for _, t := range e.SortedTasks() {
			if t.Phase != workload.Terminated {
				a.claimResources(t)
				t.SetPhase(workload.WaitingForExecutor)
				if c.session == resumable {
					t.SetPhase(workload.Running)
				}
				a.published.PutTask(t.Key, a.work.View(t))
			}
		}
		if c.session == resumable || e.Stop != nil {
			c.reattach()
		} else {
			c.start()
		}
		// The journal does not record which volumes were added after the container started, so mount those volumes
		// again.
		e.Allocation.Volumes = slices.DeleteFunc(e.Allocation.Volumes,
			func(v volume.Volume) bool { return !path.IsAbs(v.Target) })
		if e.Framework.Shutdown { // the previous daemon may have died before it shut the executor down
			c.Shutdown()
		}
	}
}

// RecoverTask completes the recovery of a task that was not yet delivered to the executor. It handles a task that had
// been killed, and a task whose group contains a terminated task. RecoverExecutor covers all other cases.
func (c *customExecutor) RecoverTask(t *workload.Task, _ bool) {
	if t.Kill != nil && t.Phase == workload.WaitingForExecutor {
		c.Kill(t)
	}
	for _, o := range append(c.e.GroupSiblings(t), t) {
		if o.State().Terminal() {
			c.TaskTerminated(o)
		}
	}
}

// reattach resumes watching a container that a previous daemon started.
func (c *customExecutor) reattach() {
	a, e := c.a, c.e
	e.Advance(workload.ExecutorStarting)
	e.Cancel = func(error) {} // there is no start in progress that could be canceled
	e.Allocation = e.RequiredAllocation()
	a.supervisor.Reattach(e.SupervisorHandle(), false, c.reattached)
}

func (c *customExecutor) reattached(s isolate.Status, measured bool, err error) {
	if c.e.Exited() {
		return
	}
	if errors.Is(err, isolate.ErrUnknownContainer) {
		c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "its container no longer existed when the agent restarted"})
		return
	}
	if err != nil { // the container may still be running; Wait will report its exit
		c.a.log.Warn("failed to get container status", "container_id", c.e.ContainerID(), "err", err)
		c.a.retryExecutorStatus(c.e)
	}
	c.attached(s, measured, c.a.cfg.ReregistrationTimeout, verdict.ByAgent(verdict.GoneState(c.e.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
		"Executor did not reregister within "+mesos.FormatDuration(c.a.cfg.ReregistrationTimeout)))
}

// restore applies the executor's checkpointed subscription and shutdown state.
func (c *customExecutor) restore(change *checkpoint.ExecutorChange) {
	if change.GetSubscribed() {
		c.session = resumable
	}
	if change == nil || change.ShutdownNanoseconds == nil {
		return
	}
	c.e.Stop = &workload.ExecutorStop{Deadline: clampToNow(change.GetShutdownNanoseconds()).Add(time.Duration(change.GetGraceNanoseconds()))}
	if change.State != nil {
		c.e.Stop.Verdict = &verdict.Verdict{State: change.GetState(), Source: mesos.TaskStatus_SOURCE_AGENT, Reason: change.Reason, Message: change.GetMessage()}
	}
}
