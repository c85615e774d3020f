package agent

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/executorstream"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// custom runs an executor that is a program of the framework: one container for it
// and its tasks, which it starts and ends itself as it is told through the executor
// API. A task waits for it until it has subscribed. Unlike in Mesos, an executor that is not
// connected misses no LAUNCH, and the time that it has to subscribe begins when its container
// runs, not while its image is fetched. A persistent volume of a task that comes later is mounted
// into the container that runs, before the task is given, and taken away after it.
type custom struct {
	a *Agent
	e *workload.Executor

	events  *executorstream.Stream // nil while it is not connected
	session session
	timer   *time.Timer // until it must have subscribed, or is ended by force
}

// session is what an executor and this daemon know of each other.
type session int

const (
	unsubscribed session = iota // it has never subscribed
	subscribing                 // it has, and may call; that is not on disk yet
	idle                        // it may be given tasks, and was given none
	serving                     // it was given a task
	resumable                   // it served an earlier daemon, and is to subscribe again
)

// mayCall tells whether the executor has subscribed to this daemon.
func (s session) mayCall() bool { return s == subscribing || s == idle || s == serving }

// persisted tells whether it is on disk that the executor has subscribed.
func (s session) persisted() bool { return s >= idle }

// Run starts the executor for its first task; the others wait for it, or are given
// to it.
func (c *custom) Run(t *workload.Task) {
	switch {
	case c.e.Exited() || c.e.Stop != nil:
		c.a.end(t, verdict.ByAgent(verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Executor terminated"))
		return
	case c.misplaced(t) != "":
		c.a.endUnfitting(t, c.misplaced(t))
		return
	}
	t.Enter(workload.WaitingForExecutor)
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

// groupReady tells whether the others of t's group wait for the executor, too.
func (c *custom) groupReady(t *workload.Task) bool {
	return !slices.ContainsFunc(c.e.Group(t), func(o *workload.Task) bool { return o.Phase != workload.WaitingForExecutor })
}

// misplaced tells why t cannot have its volumes in the container that it shares: where
// another one is, or outside the sandbox of a container that was started without it.
func (c *custom) misplaced(t *workload.Task) string {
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
		if path.IsAbs(v.Target) && c.e.State >= workload.ExecutorStarting && !slices.Contains(c.e.Size.Volumes, v) {
			return fmt.Sprintf("its volume is to be mounted at %q, but an executor that runs can be given volumes in its sandbox only", v.Target)
		}
	}
	return ""
}

func (c *custom) start() {
	var own []volume.Volume // that become its user's
	for _, t := range c.e.Sorted() {
		if t.Claim.Taken() {
			own = append(own, c.a.ownVolumes(t)...)
		}
	}
	for _, v := range c.e.Claim.Volumes {
		if !c.a.inventory.InUse(v, c.e.Claim) {
			own = append(own, v)
		}
	}
	c.a.startExecutor(c.e, own, func(s isolate.Status, measured bool) {
		c.attached(s, measured, c.a.cfg.Registration, verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_REGISTRATION_TIMEOUT,
			"Executor did not register within "+mesos.FormatDuration(c.a.cfg.Registration)))
	})
}

// attached: the executor's container is known to run, or to have run. It has so long
// to subscribe, or its tasks get the verdict late.
func (c *custom) attached(s isolate.Status, measured bool, patience time.Duration, late verdict.Verdict) {
	a, e := c.a, c.e
	a.executorAttached(e, s, measured)
	a.outputWatcher.Begun(a.executorOutputs(e))
	if e.Stop != nil {
		stopTimer(c.timer)
		c.timer = a.loop.After(max(time.Until(e.Stop.By), 0), c.killNow)
		return
	}
	if !c.session.mayCall() {
		c.expect(patience, late)
	}
	for _, t := range e.Sorted() {
		c.updateChecks(t, true)
	}
	c.deliver() // it may have subscribed before this daemon knew that it runs
}

// expect ends an executor that has not subscribed in time. One that was frozen
// meanwhile has as much time again.
func (c *custom) expect(patience time.Duration, late verdict.Verdict) {
	began := time.Now()
	c.timer = c.a.loop.After(patience, func() {
		switch {
		case c.session.mayCall():
		case c.a.frozen.Since(c.e.Launch.GetContainerId(), began):
			c.expect(patience, late)
		default:
			c.terminate(late)
		}
	})
}

// terminate ends the executor by force; its tasks get the verdict v.
func (c *custom) terminate(v verdict.Verdict) {
	if c.e.Exited() || c.e.Stop != nil && c.e.Stop.Verdict != nil {
		return
	}
	c.a.log.Warn("executor is ended", "framework_id", c.e.Framework.ID, "executor_id", c.e.ID, "reason", v.Message)
	c.stop(0, &v)
}

// Preempt ends it because others need what it borrowed.
func (c *custom) Preempt(why string) { c.terminate(verdict.Preempted(c.e.Framework.Info, why)) }

// Shutdown asks the executor to end, and ends it by force when its time is up.
func (c *custom) Shutdown() { c.stop(c.a.work.GraceOf(c.e), nil) }

// stop ends the executor within grace. It is written down first; should that fail, it
// is ended all the same.
func (c *custom) stop(grace time.Duration, v *verdict.Verdict) {
	a, e := c.a, c.e
	if e.Exited() || e.Stop != nil && v == nil {
		return
	}
	now := time.Now()
	e.Stop = &workload.ExecutorStop{By: now.Add(grace), Verdict: v}
	change := e.Change()
	change.ShutdownNanoseconds, change.GraceNanoseconds = proto.Int64(now.UnixNano()), proto.Int64(int64(grace))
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

// killNow ends a container that must not run any longer.
func (c *custom) killNow() {
	if !c.e.Running() {
		return // it ends when it has started
	}
	c.a.supervisor.ForceKill(c.e.Supervised(), c.e.Running, func(t *time.Timer) { c.timer = t }, func(left error) {
		if left == nil {
			c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "its container was destroyed"})
			return
		}
		has := slices.Clone(c.e.Info().GetResources())
		for _, t := range c.e.Sorted() {
			if t.Claim.Taken() {
				has = append(has, t.Info().GetResources()...)
			}
		}
		c.a.retain(c.e.ContainerID(), has, left)
		c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "it was killed, but does not end: " + left.Error()})
	})
}

// LeftByDaemon: it may have ended because an earlier daemon did, as executors do whose framework does not checkpoint. What
// it had to say by then nobody heard.
func (c *custom) LeftByDaemon() bool {
	return c.session == resumable && !c.e.Framework.Info.GetCheckpoint()
}

func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}

func (c *custom) Exited() {
	stopTimer(c.timer)
	c.hangUp()
}

// deliver gives the executor the tasks that wait for it, once its container has room
// for them.
func (c *custom) deliver() {
	if !c.e.Running() || c.e.Stop != nil || c.a.resizeExecutor(c.e, c.deliver) || c.events == nil || !c.session.persisted() {
		return
	}
	for _, t := range c.e.Sorted() {
		if t.Phase == workload.WaitingForExecutor && c.groupReady(t) {
			c.launchTasks(append([]*workload.Task{t}, c.e.Group(t)...), t.Launch.Group != nil)
		}
	}
}

// launchTasks tells the executor to launch tasks.
func (c *custom) launchTasks(tasks []*workload.Task, group bool) {
	c.session = serving
	slices.SortFunc(tasks, workload.ByOrder)
	var infos []*mesos.TaskInfo
	for _, t := range tasks {
		t.Enter(workload.Running)
		infos = append(infos, infoForExecutor(t))
		c.a.published.PutTask(t.Key, c.a.work.View(t))
	}
	if group {
		c.events.LaunchGroup(infos)
	} else {
		c.events.Launch(infos[0])
	}
}

// Kill takes back a task that the executor was not given yet, or has the executor end it.
func (c *custom) Kill(t *workload.Task) {
	if t.Phase == workload.Running {
		c.events.Kill(t.Info().GetTaskId(), t.Kill.Policy)
		return
	}
	c.a.end(t, verdict.ByAgent(mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH, "Killed before delivery to the executor"))
}

// stopIfIdle ends an executor that was never given a task and has none to be given.
func (c *custom) stopIfIdle() bool {
	if c.session >= serving || c.e.Live() {
		return false
	}
	c.Shutdown()
	return true
}

// TaskEnded gives back a task's part of the container. Of a group that the executor was not given yet it
// takes the others along: they are given together or not at all.
func (c *custom) TaskEnded(t *workload.Task) {
	s := t.Updates[len(t.Updates)-1].Status
	for _, o := range c.e.Group(t) {
		if o.Phase == workload.WaitingForExecutor || o.Phase == workload.WaitingForResources {
			v := verdict.ByAgent(s.GetState(), s.GetReason(), fmt.Sprintf("Task '%s' of its group was not started: %s", t.Key.Task, s.GetMessage()))
			v.Reason = s.Reason
			c.a.end(o, v)
		}
	}
	if !c.stopIfIdle() {
		c.deliver()
	}
}

// RecoverExecutor carries on with an executor of an earlier daemon. One that had subscribed must
// do so again soon; one that had not is started, which finds what was there.
func (c *custom) RecoverExecutor(rebooted bool) {
	a, e := c.a, c.e
	switch {
	case e.Exited():
		a.executorExitPersisted(e)
	case rebooted:
		a.endExecutor(e, verdict.MachineRestarted(), isolate.Exit{Lost: true})
	case c.session == unsubscribed && !e.Live():
		a.executorExited(e, isolate.Exit{Lost: true, Message: "it was not needed any more"})
	default:
		a.inventory.Take(e.Claim)
		for _, t := range e.Sorted() {
			if t.Phase != workload.Ended {
				a.take(t)
				t.Enter(workload.WaitingForExecutor)
				if c.session == resumable {
					t.Enter(workload.Running)
				}
				a.published.PutTask(t.Key, a.work.View(t))
			}
		}
		if c.session == resumable || e.Stop != nil {
			c.reattach()
		} else {
			c.start()
		}
		// Which volumes it was given after it was started is not known: it is given them again.
		e.Size.Volumes = slices.DeleteFunc(e.Size.Volumes, func(v volume.Volume) bool { return !path.IsAbs(v.Target) })
		if e.Framework.Shutdown { // the earlier daemon may have come no further
			c.Shutdown()
		}
	}
}

// RecoverTask: RecoverExecutor has done it, but for what was killed before the executor was given it, or is
// of a group of which one task has ended before that.
func (c *custom) RecoverTask(t *workload.Task, _ bool) {
	if t.Kill != nil && t.Phase == workload.WaitingForExecutor {
		c.Kill(t)
	}
	for _, o := range append(c.e.Group(t), t) {
		if o.State().Terminal() {
			c.TaskEnded(o)
		}
	}
}

// reattach watches the container of an earlier daemon.
func (c *custom) reattach() {
	a, e := c.a, c.e
	e.Advance(workload.ExecutorStarting)
	e.Cancel = func(error) {} // there is nothing to interrupt
	e.Size = e.Wants()
	a.supervisor.Reattach(e.Supervised(), false, c.reattached)
}

func (c *custom) reattached(s isolate.Status, measured bool, err error) {
	if c.e.Exited() {
		return
	}
	if errors.Is(err, isolate.ErrUnknownContainer) {
		c.a.executorExited(c.e, isolate.Exit{Lost: true, Message: "its container was gone when the agent came back"})
		return
	}
	if err != nil { // it may run: Wait tells in the end
		c.a.log.Warn("status of a container is not known", "container_id", c.e.ContainerID(), "err", err)
	}
	c.attached(s, measured, c.a.cfg.Reregistration, verdict.ByAgent(verdict.Gone(c.e.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
		"Executor did not reregister within "+mesos.FormatDuration(c.a.cfg.Reregistration)))
}

// restore takes up how far the executor had come.
func (c *custom) restore(change *checkpoint.ExecutorChange) {
	if change.GetSubscribed() {
		c.session = resumable
	}
	if change == nil || change.ShutdownNanoseconds == nil {
		return
	}
	c.e.Stop = &workload.ExecutorStop{By: past(change.GetShutdownNanoseconds()).Add(time.Duration(change.GetGraceNanoseconds()))}
	if change.State != nil {
		c.e.Stop.Verdict = &verdict.Verdict{State: change.GetState(), Source: mesos.TaskStatus_SOURCE_AGENT, Reason: change.Reason, Message: change.GetMessage()}
	}
}
