package agent

import (
	"slices"
	"time"

	"muster/node/agent/checkpoint"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// drain is an operator's request to kill all tasks on the agent. It is complete when the frameworks have acknowledged
// every terminal update.
type drain struct {
	config *mesos.DrainConfig
	began  time.Time
}

// spares reports whether the drain lets a task keep running for now, because the task's framework is moving it to
// another agent.
func (d *drain) spares(t *workload.Task) bool {
	return slices.ContainsFunc(d.config.GetSparedFrameworks(), func(id *mesos.FrameworkID) bool {
		return id.GetValue() == t.Framework.Info.GetId().GetValue()
	})
}

// drain kills all tasks, and rejects new tasks until the drain is complete. A repeated call applies the new config. It
// can shorten a task's grace period, but not extend it. Mesos: src/slave/slave.cpp, Slave::drain.
func (a *Agent) drain(config *mesos.DrainConfig) {
	if len(a.work.Frameworks) == 0 {
		return
	}
	if config == nil {
		config = &mesos.DrainConfig{}
	}
	began := time.Now()
	if a.draining != nil {
		began = a.draining.began
	}
	a.log.Info("draining", "agent_id", a.work.AgentID, "tasks", len(a.work.Tasks), "mark_gone", config.GetMarkGone())
	a.setDrain(&drain{config, began})
	a.saveAgent()
	a.killTasksForDrain()
}

func (a *Agent) setDrain(d *drain) {
	a.draining = d
	if d == nil {
		a.published.SetDrain(nil, time.Time{})
		return
	}
	a.published.SetDrain(d.config, d.began)
}

// killTasksForDrain kills the agent's tasks, except those that the drain leaves running. Each task's grace period is
// capped at the drain's maximum. It also shuts down executors that have no tasks.
func (a *Agent) killTasksForDrain() {
	for _, t := range a.work.SortedTasks() {
		if a.draining.spares(t) {
			continue
		}
		k := workload.Kill{Grace: a.drainGrace(t)}
		if a.draining.config.GetMaxGracePeriod() != nil {
			k.Policy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(k.Grace))}}
		}
		a.kill(t, k)
		if limit := a.draining.config.GetMaxGracePeriod(); limit != nil {
			a.capShutdownDelay(t, time.Duration(limit.GetNanoseconds()))
		}
	}
	for _, e := range a.work.Executors() {
		a.shutdownIfEvacuating(e)
	}
}

// capShutdownDelay limits the rest of a task's shutdown delay. The task's owner could otherwise block a drain or the
// agent's removal indefinitely.
func (a *Agent) capShutdownDelay(t *workload.Task, limit time.Duration) {
	if t.Kill == nil || t.Phase == workload.Terminated {
		return
	}
	if latest := time.Now().Add(max(limit, 0)); t.Kill.At.After(latest) {
		t.Kill.At = latest
		a.persistKill(t, a.journal.TryAppend)
	}
}

// mustOutliveOthers reports whether a kill has to wait, because the agent is being emptied and other tasks need this one
// while they stop. That is the case for a CSI plugin whose volumes are still mounted.
func (a *Agent) mustOutliveOthers(t *workload.Task, k workload.Kill) bool {
	return (a.draining != nil || a.purging) && t.Phase == workload.Running && k.Unhealthy == "" && k.Preempted == "" &&
		a.cfg.StopsLast != nil && a.cfg.StopsLast(t.ContainerID())
}

// shutdownIfEvacuating shuts down an executor without tasks if the agent is draining or was marked gone.
func (a *Agent) shutdownIfEvacuating(e *workload.Executor) {
	if !e.IsCommandTask() && len(e.Tasks) == 0 && (a.draining != nil || a.purging) {
		e.Control.Shutdown()
	}
}

// drainGrace returns a task's grace period, capped at the drain's maximum. A task that has no grace period of its own
// gets the maximum.
func (a *Agent) drainGrace(t *workload.Task) time.Duration {
	bound := a.draining.config.GetMaxGracePeriod()
	if bound == nil {
		return a.gracePeriod(t, nil)
	}
	most := max(time.Duration(bound.GetNanoseconds()), 0)
	if t.Info().GetKillPolicy().GetGracePeriod() == nil {
		return most
	}
	return min(most, a.gracePeriod(t, nil))
}

// markStatusDrained sets the reason of a KILLING or KILLED status to REASON_AGENT_DRAINING during a drain. If the drain
// marks the agent as gone and the framework is partition-aware, KILLED also becomes TASK_GONE_BY_OPERATOR. KILLING does
// not, because the task is still running. Mesos: src/slave/slave.cpp, Slave::_statusUpdate.
func (a *Agent) markStatusDrained(t *workload.Task, s *mesos.TaskStatus) {
	if a.draining == nil {
		return
	}
	switch s.GetState() {
	case mesos.TaskState_TASK_KILLED:
		if a.draining.config.GetMarkGone() &&
			verdict.HasCapability(t.Framework.Info, mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
			s.State = mesos.TaskState_TASK_GONE_BY_OPERATOR.Enum()
		}
		s.Reason = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum()
	case mesos.TaskState_TASK_KILLING:
		s.Reason = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum()
	}
}

// finishDrainIfDone completes the drain once the last task and executor have been removed.
func (a *Agent) finishDrainIfDone() {
	if a.draining == nil || len(a.work.Frameworks) > 0 {
		return
	}
	a.log.Info("drained", "agent_id", a.work.AgentID)
	a.setDrain(nil)
	a.saveAgent()
}

// restoreDrain restores the drain of a previous agent. It must be called before tasks are recovered.
func (a *Agent) restoreDrain(was *checkpoint.Agent) {
	if was.GetDrain() != nil {
		a.setDrain(&drain{was.GetDrain(), time.Unix(0, was.GetDrainStartNanoseconds())})
	}
}

// resumeDrain continues a restored drain. The previous agent may have died before it killed every task.
func (a *Agent) resumeDrain() {
	if a.draining != nil {
		a.killTasksForDrain()
		a.finishDrainIfDone()
	}
}
