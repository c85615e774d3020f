package agent

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"muster/isolate/lib/crash"
	"muster/node/agent/checkpoint"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/acl"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// killTask handles a kill request. If the task is unknown, the agent responds as it would to a reconciliation request.
func (a *Agent) killTask(m *protocol.KillTask) {
	key := checkpoint.Key{Framework: m.GetFrameworkId().GetValue(), Task: m.GetTaskId().GetValue()}
	t := a.work.Tasks[key]
	if t == nil {
		a.reconcile([]*protocol.Reconcile_Task{{FrameworkId: m.GetFrameworkId(), TaskId: m.GetTaskId()}})
		return
	}
	a.kill(t, workload.Kill{
		Grace: a.gracePeriod(t, m.GetKillPolicy()), Policy: m.GetKillPolicy(),
		Operator: m.Operator, Preempted: m.GetPreempted(),
	})
}

// kill stops a task, whatever phase it is in. It records the decision, and the following steps run on the event loop
// as each wait ends:
//
//  1. persistKill writes the kill to the journal.
//  2. continueKill finishes a task that has no container yet, or passes the kill to the task's Runner.
//  3. advanceKill takes a running container through the stages of workload.KillStage, up to SIGKILL.
//  4. exited reports the terminal status. killNow does so if the container survives SIGKILL.
//
// A custom executor is sent the kill instead of steps 3 and 4. Only enforcePreemption overrides it.
//
// Invariants:
//   - t.Kill is never cleared. A launch that is in progress finds it in startOrWait or after startDone.
//   - In the journal, the kill precedes TASK_KILLING and the terminal status.
//   - A repeated kill never postpones the end. It can shorten the grace period, or end the shutdown delay, draining
//     or the pre_stop hooks.
func (a *Agent) kill(t *workload.Task, k workload.Kill) {
	// A timer can call kill after the task has terminated, or after a new task has reused its ID.
	if t.Phase == workload.Terminated || a.work.Tasks[t.Key] != t {
		return
	}
	if t.Kill != nil {
		a.repeatKill(t, k)
		return
	}
	if a.mustOutliveOthers(t, k) {
		a.loop.After(time.Second, func() { a.kill(t, k) })
		return
	}

	k.At = time.Now().Add(a.shutdownDelay(t, &k))
	t.Kill = &k

	// Stop the checks and the completion timer, which could request another kill.
	t.Checks.Stop()
	if t.CompletionTimer != nil {
		t.CompletionTimer.Stop()
	}

	a.cancelPostStart(t)

	a.persistKill(t, a.journal.AppendOrReport)
}

// persistKill checkpoints a task's kill request with the given write function, and then carries out the kill.
func (a *Agent) persistKill(t *workload.Task, write func(func(error), ...*checkpoint.Record)) {
	k := t.Kill
	if t.Evicted() && t.Phase == workload.Running {
		a.published.PutTask(t.Key, a.work.View(t)) // so that QoS lets it run
	}
	record := &checkpoint.Record{Record: &checkpoint.Record_Kill{Kill: &checkpoint.Kill{
		FrameworkId: t.Launch.GetFrameworkId(), TaskId: t.Info().GetTaskId(),
		TimeNanoseconds: new(k.At.UnixNano()), GraceNanoseconds: new(int64(k.Grace)),
		CompletionTime: new(k.TimedOut), Preempted: &k.Preempted, Unhealthy: &k.Unhealthy, KillPolicy: k.Policy, Operator: k.Operator,
		Offline: &k.Offline,
	}}}

	// The kill is checkpointed so that a restarted agent reports the task as killed rather than failed. However, a
	// failing or hanging disk must not keep a task alive, so the kill proceeds even if the write does not succeed.
	proceed := sync.OnceFunc(func() { a.continueKill(t) })
	writeTimeout := a.loop.After(deadDiskTimeout, proceed)
	write(func(err error) {
		if err != nil {
			a.log.Warn("failed to checkpoint task kill", "framework_id", t.Key.Framework, "task_id", t.Key.Task, "err", err)
		}
		writeTimeout.Stop()
		a.loop.Post(proceed)
	}, record)
}

// continueKill carries out a checkpointed kill, depending on the phase that the task has reached by now.
func (a *Agent) continueKill(t *workload.Task) {
	crash.At(crash.KillWritten)
	switch t.Phase {
	case workload.Checkpointing:
		return // startOrWait finishes the task when its launch is on disk
	case workload.WaitingForResources, workload.WaitingForRestart:
		a.neverStarted(t)
	case workload.WaitingForExecutor, workload.Starting, workload.Running:
		t.Executor.Runner.Kill(t)
	case workload.Terminated:
		return
	}
}

var errKilled = errors.New("task was killed")

// advanceKill moves the kill of a running container through its stages until it has to wait. It is the only function
// that changes Kill.Stage. It is called again when a wait ends or a repeated kill has changed the deadlines, so it
// derives the timer from t.Kill each time, and performs the action of each stage only on entering it.
func (a *Agent) advanceKill(t *workload.Task) {
	k := t.Kill
	k.Stop()
	if t.Phase != workload.Running {
		return
	}

	// Report TASK_KILLING, and let the task run for its shutdown delay.
	if k.Stage == workload.KillRequested {
		k.Stage = workload.KillShutdownDelay
		if needsKillingUpdate(t) {
			a.report(t, a.work.Status(t, mesos.TaskState_TASK_KILLING, mesos.TaskStatus_SOURCE_EXECUTOR))
		}
	}
	if delay := time.Until(k.At); delay > 0 {
		k.Timer = a.loop.After(delay, func() { a.advanceKill(t) })
		return
	}

	// Wait for requests in progress. stopAwaitingRequests ends this stage by removing the drain timeout.
	if k.DrainTimeout() > 0 {
		if k.Stage != workload.KillDraining {
			k.Stage = workload.KillDraining
			a.awaitRequests(t)
		}
		return
	}

	// Run the pre_stop hooks. The grace period begins when they have ended.
	if k.Stage < workload.KillPreStop {
		k.Stage = workload.KillPreStop
		a.beginPreStop(t)
	}
	if t.Hooks != nil {
		return
	}

	// Send SIGTERM, and SIGKILL after the grace period. A task without a grace period gets only SIGKILL.
	if k.Stage != workload.KillGracePeriod {
		k.Stage = workload.KillGracePeriod
		if k.Grace > 0 {
			a.supervisor.Signal(t.SupervisorHandle(), syscall.SIGTERM)
		}
	}
	k.Timer = a.loop.After(max(time.Until(k.At.Add(k.Grace)), 0), func() { a.killNow(t) })
}

// beginPreStop starts the pre_stop hooks of a task that is being killed, unless others depend on its end: a task that
// needs its resources, or its replacement after the time limit for running offline.
func (a *Agent) beginPreStop(t *workload.Task) {
	k := t.Kill
	if k.Preempted != "" || k.Offline != "" || k.SkipPreStop {
		a.cancelHooks(t) // those of a restart
		return
	}
	a.runPreStop(t, k.Grace, func(ended time.Time) {
		if ended.After(k.At) {
			k.At = ended
		}
		a.advanceKill(t)
	})
}

// needsKillingUpdate reports whether the framework is due a TASK_KILLING. A recovered task may have sent it already.
func needsKillingUpdate(t *workload.Task) bool {
	if t.Kill.TimedOut || t.Kill.Preempted != "" {
		return false
	}
	return verdict.HasCapability(t.Framework.Info, mesos.FrameworkInfo_Capability_TASK_KILLING_STATE) &&
		!t.HasReached(mesos.TaskState_TASK_KILLING)
}

// killNow kills a task's container with SIGKILL. Normally the container then exits, and exited finishes the task. After
// ten seconds, the container is destroyed. After a minute, the agent stops waiting and withholds the container's
// resources from offers.
func (a *Agent) killNow(t *workload.Task) {
	running := func() bool { return t.Phase == workload.Running }
	if !running() {
		return
	}

	setTimer := func(timer *time.Timer) { t.Kill.Timer = timer }
	a.supervisor.ForceKill(t.SupervisorHandle(), running, setTimer, func(destroyErr error) {
		if destroyErr == nil {
			a.containerLost(t, "its container was destroyed")
			return
		}
		a.retainResources(t.ContainerID(), t.Info().GetResources(), destroyErr)
		a.finishTask(t, t.KillVerdict(fmt.Sprintf("Command was killed, but has not exited: %v", destroyErr)))
	})
}

// repeatKill applies a kill request to a task that is already being killed.
func (a *Agent) repeatKill(t *workload.Task, k workload.Kill) {
	moreUrgent := k.DrainTimeout() == 0 || k.Grace < t.Kill.Grace
	if t.Kill.DrainTimeout() > 0 && moreUrgent {
		a.stopAwaitingRequests(t)
	}
	if k.Preempted != "" {
		t.Kill.SkipPreStop = true
	}
	endsHooks := k.Preempted != "" || k.Grace < t.Kill.Grace
	a.shortenGrace(t, k)
	if endsHooks && t.Kill.Stage == workload.KillPreStop && t.Hooks != nil {
		a.interruptHooks(t, "a more urgent kill has interrupted it")
	}
}

// shortenGrace applies a repeated kill request if it has a shorter grace period. A custom executor receives every kill
// request, because it may have missed the first request and it decides for itself what a repeated kill means. Mesos:
// src/launcher/executor.cpp, CommandExecutor::kill; src/slave/slave.cpp, Slave::killTask.
func (a *Agent) shortenGrace(t *workload.Task, k workload.Kill) {
	if t.Executor.AgentManaged() && k.Grace >= t.Kill.Grace {
		if k.Preempted == "" {
			return
		}
		k.Grace = t.Kill.Grace // a preemption still ends the shutdown delay
	}
	t.Kill.Grace, t.Kill.Policy = k.Grace, k.Policy
	if k.Preempted != "" && t.Cgroup() != "" {
		t.Kill.Preempted = k.Preempted // only the grace period of a preemption is enforced against the executor
	}
	if now := time.Now(); t.Kill.At.After(now) {
		t.Kill.At = now
	}
	a.persistKill(t, a.journal.TryAppend) // repeated kills must not use up the journal's reserved space
}

// gracePeriod returns the time between SIGTERM and SIGKILL for a task.
func (a *Agent) gracePeriod(t *workload.Task, override *mesos.KillPolicy) time.Duration {
	for _, policy := range []*mesos.KillPolicy{override, t.Info().GetKillPolicy()} {
		if g := policy.GetGracePeriod(); g != nil {
			return max(time.Duration(g.GetNanoseconds()), 0)
		}
	}
	if t.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal && t.WritesToVolume() {
		return max(a.cfg.KillGrace, tasklabel.VolumeGracePeriod)
	}
	return a.cfg.KillGrace
}

// shutdownDelay returns how long t keeps running between the kill decision and SIGTERM. There is no delay if the task's
// resources are needed immediately, if it is unhealthy or has exceeded a time limit, or if a custom executor
// runs it. The kill request can lengthen the task's own delay.
func (a *Agent) shutdownDelay(t *workload.Task, k *workload.Kill) time.Duration {
	if k.Grace == 0 || k.TimedOut || k.Preempted != "" || k.Unhealthy != "" || k.Offline != "" ||
		!t.Executor.AgentManaged() {
		return 0
	}
	own, requested := t.Info().GetKillPolicy().GetShutdownDelay(), k.Policy.GetShutdownDelay()
	return time.Duration(max(own.GetNanoseconds(), requested.GetNanoseconds(), 0))
}
