package agent

import (
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// commandRunner runs command tasks. A command task has no executor process, so the agent itself sends the updates that
// an executor would send: STARTING and RUNNING (acknowledged separately), KILLING if the framework supports it, and the
// terminal status. As in Mesos, these updates have SOURCE_EXECUTOR. Updates that only an agent could send, such as a
// failed launch or an out-of-memory kill, have SOURCE_AGENT.
type commandRunner struct{ *Agent }

func (c commandRunner) Run(t *workload.Task) { c.start(t) }

func (c commandRunner) Kill(t *workload.Task) {
	if t.Phase == workload.Starting {
		t.Cancel(errKilled) // the start continues the kill when it ends
		return
	}
	c.advanceKill(t)
}

func (c commandRunner) TaskTerminated(t *workload.Task) {
	c.destroy(t.SupervisorHandle(), t.Measured, t.Info().GetResources())
}

func (c commandRunner) RecoverTask(t *workload.Task, rebooted bool) {
	switch {
	case rebooted:
		c.recoverAfterReboot(t)
	case t.HasReached(mesos.TaskState_TASK_RUNNING) || t.HasReached(mesos.TaskState_TASK_KILLING) ||
		t.BeganPostStart():
		c.claimResources(t)
		c.reattach(t)
	default:
		c.restart(t)
	}
}
