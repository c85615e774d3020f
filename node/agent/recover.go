package agent

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// recover resumes from the journal. It reattaches to running tasks and destroys containers that belong to no task.
// Tasks that were starting are started again, which reuses the container if the previous agent created it. After a
// reboot, detected by a changed boot ID, no task is started again unless it has asked for offline restarts.
func (a *Agent) recover() {
	began, state := time.Now(), a.loaded
	defer func() { a.counts.Recovery.Store(int64(time.Since(began))) }()
	a.loaded = nil
	rebooted := state.Agent.GetBootId() != "" && state.Agent.GetBootId() != a.boot
	a.restoreDrain(state.Agent)
	a.operations.Restore(state.Operations)
	a.containers.Restore(state.Containers)
	a.restoreLeftovers(state.Lingering)
	a.supervisor.List(a.destroyOrphans)
	a.beginStartup()
	for _, e := range a.work.Executors() {
		e.Control.RecoverExecutor(rebooted)
	}
	for _, t := range a.work.SortedTasks() {
		a.recoverTask(t, rebooted)
	}
	a.containers.Recover(rebooted)
	a.resumeDrain()
	offlineSince := began
	if state.Agent.OfflineNanoseconds != nil {
		offlineSince, a.offline.persisted = clampToNow(state.Agent.GetOfflineNanoseconds()), true
	}
	a.goOffline(offlineSince)
	a.operations.StartNext()
	if state.Agent.GetBootId() != a.boot {
		// Save the new boot ID only after the terminal updates of the previous boot's tasks, so that none of those
		// tasks is mistaken for one of this boot.
		a.saveAgent()
	}
	if len(a.work.Frameworks) > 0 {
		a.log.Info("recovered tasks from the previous agent run", "agent_id", a.work.AgentID, "tasks", len(a.work.Tasks), "rebooted", rebooted)
	}
}

// restore rebuilds the frameworks, executors and tasks from the checkpointed state.
func (a *Agent) restore(state *checkpoint.State) {
	known := make(map[string]*workload.Framework, len(state.Frameworks))
	for id, f := range state.Frameworks {
		known[id] = workload.NewFramework(id, f.Info)
		known[id].Shutdown = f.Shutdown
	}
	for _, saved := range state.CompletedExecutors {
		e := a.restoredExecutor(saved, known)
		a.published.RemoveExecutor(e.Key(), e.View())
	}
	for _, saved := range state.SortedExecutors() {
		a.restoreExecutor(saved, known)
	}
	for _, saved := range state.Completed {
		t := a.restoredTask(saved, known)
		a.published.RemoveTask(t.Key, a.work.View(t), true)
	}
	for _, saved := range state.SortedTasks() {
		t := a.restoredTask(saved, known)
		a.work.Add(t)
		if saved.State().Terminal() {
			t.SetPhase(workload.Terminated)
		} else {
			t.Claim = a.restoredClaim(t.Framework, t.Info().GetResources())
			if rejected := checkOfflinePolicy(t); rejected != nil { // a running task is never killed for that
				a.log.Warn("ignoring the offline labels of a task", "task_id", t.Key.Task, "err", rejected.message)
			}
		}
		a.published.PutTask(t.Key, a.work.View(t))
	}
}

func (a *Agent) restoredClaim(f *workload.Framework, resources []*mesos.Resource) *inventory.Claim {
	c, _ := inventory.NewClaim(a.cfg.Dir, "", resources) // the resources were validated before the launch
	c.FrameworkRemoved = f.Shutdown
	return c
}

func (a *Agent) restoredTask(saved *checkpoint.Task, known map[string]*workload.Framework) *workload.Task {
	l := saved.Launch
	t := &workload.Task{Key: l.Key(), Launch: l, Framework: workload.KnownFramework(known, l.GetFrameworkId()), Acked: saved.Acked, Phase: workload.Checkpointing, Claim: &inventory.Claim{}}
	t.Executor = t.Framework.Executors[l.GetExecutorId().GetValue()]
	if l.ExecutorId == nil || t.Executor == nil {
		t.Executor = a.newExecutor(t.Framework, cmp.Or(l.GetExecutorId().GetValue(), t.Key.Task), nil)
	}
	for _, s := range saved.Updates {
		t.Updates = append(t.Updates, &workload.Update{Status: s, Durable: true})
		t.Checks.Restore(s)
		if pid := s.GetContainerStatus().GetExecutorPid(); pid != 0 {
			t.Container.PID = int(pid)
		}
		switch networks := s.GetContainerStatus().GetNetworkInfos(); {
		case isolate.NeedsNetworkNamespace(t.Info().GetContainer()):
			t.Container.Networks = networks
		case len(networks) > 0 && t.Executor.AgentManaged() && isolate.NeedsNetworkNamespace(t.Executor.Info().GetContainer()):
			t.Executor.Container.Networks = networks
		}
	}
	if r := saved.Restarts; r != nil {
		t.Restart.Pending = r.GetPending()
		t.Restart.History = tasklabel.OfflineRestarts{
			Count: int(r.GetCount()), Time: time.Unix(0, r.GetTimeNanoseconds()), Cause: r.GetCause(),
		}
	}
	if k := saved.Kill; k != nil {
		t.Kill = &workload.Kill{Grace: time.Duration(k.GetGraceNanoseconds()), TimedOut: k.GetCompletionTime(),
			Preempted: k.GetPreempted(), Unhealthy: k.GetUnhealthy(), Policy: k.GetKillPolicy(), Operator: k.Operator,
			Offline: k.GetOffline()}
		delay := a.shutdownDelay(t, t.Kill)
		t.Kill.At = clampToNow(k.GetTimeNanoseconds() - int64(delay)).Add(delay)
	}
	return t
}

func (a *Agent) destroyOrphans(ids []isolate.ID) {
	a.clearVanished(ids)
	owned := make(map[isolate.ID]bool, len(a.work.Tasks))
	for _, t := range a.work.Tasks {
		// Do not destroy a task's container until its exit status has been read and checkpointed.
		if !t.State().Terminal() {
			owned[t.ContainerID()] = true
		}
	}
	for _, e := range a.work.Executors() {
		owned[e.ContainerID()] = e.State < workload.ExecutorExitPersisted
	}
	for _, id := range a.containers.ActiveIDs() {
		owned[id] = true
	}
	for _, id := range slices.Backward(ids) { // in reverse, so that nested containers precede their parents
		if parent, isHook := workload.HookParent(id); isHook && owned[parent] {
			continue
		}
		if !owned[id] {
			a.log.Info("destroying orphaned container", "container_id", id)
			a.destroy(supervise.Container{ID: id}, false, nil)
		}
	}
}

// recoverTask resumes a task from its checkpointed state.
func (a *Agent) recoverTask(t *workload.Task, rebooted bool) {
	switch {
	case t.Phase == workload.Terminated:
		a.removeIfAbandoned(t)
	default:
		t.Executor.Runner.RecoverTask(t, rebooted)
	}
	if t.Framework.Shutdown && t.Kill == nil && t.Executor.AgentManaged() {
		a.kill(t, workload.Kill{Grace: a.gracePeriod(t, nil)})
	}
}

// finishAfterReboot terminates a task whose container was lost in a reboot.
func (a *Agent) finishAfterReboot(t *workload.Task) {
	if t.Kill != nil {
		a.finishTask(t, t.KillVerdict("The agent's machine was restarted while the task was being killed"))
		return
	}
	a.finishTask(t, verdict.MachineRestarted())
}

// restart starts a recovered task whose container may or may not have been created.
func (a *Agent) restart(t *workload.Task) {
	if !t.HasReached(mesos.TaskState_TASK_STARTING) {
		a.report(t, a.work.Status(t, mesos.TaskState_TASK_STARTING, mesos.TaskStatus_SOURCE_EXECUTOR))
	}
	if t.Kill != nil {
		a.restartKilled(t)
		return
	}
	if t.SetPhase(workload.WaitingForResources); a.failIfImpossible(t) {
		return
	}
	if !a.inventory.WillFit(t.Claim.Resources, a.waitingClaims(), t.Claim.Displaces()) {
		a.finishTask(t, verdict.ByAgent(verdict.DroppedState(t.Framework.Info), mesos.TaskStatus_REASON_INVALID_OFFERS,
			fmt.Sprintf("task needs %v, but the agent has %v, of which tasks already use %v", t.Claim.Resources, a.inventory.Total, a.inventory.Used())))
		return
	}
	a.claimOrWait(t)
	a.startOrWait(t)
}

// restartKilled recovers a task that was killed while it was starting. It checks whether the task's container exists,
// because the container may have been created after the kill was checkpointed.
func (a *Agent) restartKilled(t *workload.Task) {
	a.claimResources(t)
	a.reattach(t)
}

// reattach resumes watching a container that a previous agent started.
func (a *Agent) reattach(t *workload.Task) {
	t.SetPhase(workload.Starting)
	t.Cancel = func(error) {} // there is no start in progress that could be canceled
	a.supervisor.Reattach(t.SupervisorHandle(), !t.Executor.IsCommandTask(), func(s isolate.Status, measured bool, err error) { a.reattached(t, s, measured, err) })
}

func (a *Agent) reattached(t *workload.Task, s isolate.Status, measured bool, err error) {
	switch {
	case t.Phase == workload.Terminated: // the task terminated with its executor in the meantime
	case a.resumeRestart(t, s):
		t.Measured = measured
	case err == nil:
		a.attached(t, s, measured)
	case errors.Is(err, isolate.ErrUnknownContainer) && t.Kill != nil && !t.HasReached(mesos.TaskState_TASK_RUNNING):
		a.neverStarted(t)
	case errors.Is(err, isolate.ErrUnknownContainer):
		a.containerLost(t, "its container no longer existed when the agent restarted")
	default:
		// The container may still be running. Wait will report its exit.
		a.log.Warn("failed to get container status", "container_id", t.ContainerID(), "err", err)
		a.attached(t, withoutProcess(t.Container), false)
		a.retryTaskStatus(t)
	}
}

// clampToNow converts a checkpointed timestamp to a time, and replaces a future time with the current time. If the
// clock was set back, a grace period that starts at the timestamp could otherwise last for hours.
func clampToNow(nanoseconds int64) time.Time {
	at, now := time.Unix(0, nanoseconds), time.Now()
	if at.After(now) {
		return now
	}
	return at
}

// restoreExecutor adds an executor from its checkpointed state.
func (a *Agent) restoreExecutor(saved *checkpoint.Executor, known map[string]*workload.Framework) {
	e := a.restoredExecutor(saved, known)
	e.Advance(workload.ExecutorPersisted)
	a.addExecutor(e)
	e.Claim = a.restoredClaim(e.Framework, e.Info().GetResources())
	a.published.PutExecutor(e.Key(), e.View())
}

func (a *Agent) restoredExecutor(saved *checkpoint.Executor, known map[string]*workload.Framework) *workload.Executor {
	l, change := saved.Launch, saved.Change
	e := a.newExecutor(workload.KnownFramework(known, l.GetFrameworkId()), l.Key().Executor, l)
	if change != nil && change.Status != nil {
		e.Advance(workload.ExecutorExited)
		e.Status = change.GetStatus()
	}
	if c, ok := e.Runner.(*customExecutor); ok {
		c.restore(change)
	}
	return e
}
