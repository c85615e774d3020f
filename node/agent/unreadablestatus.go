package agent

import (
	"syscall"

	"muster/isolate"
	"muster/node/agent/workload"
)

// withoutProcess returns the status to assume for a recovered container whose own is unreadable. The container keeps its
// checkpointed addresses, but not its PID, which may be outdated.
func withoutProcess(checkpointed isolate.Status) isolate.Status {
	return isolate.Status{Networks: checkpointed.Networks}
}

// retryTaskStatus completes the recovery of a task once its container's status is readable. The container may be an init
// step of a restart instead of the task's command. Such a step is stopped as soon as the status identifies it.
func (a *Agent) retryTaskStatus(t *workload.Task) {
	r := &t.Restart
	r.MayBeInitStep = len(t.Info().GetInitSteps()) > 0 && a.restartable(t)
	wanted := func() bool { return t.Phase == workload.Running && t.Container.PID == 0 }
	a.supervisor.RetryReattach(t.SupervisorHandle(), !t.Executor.IsCommandTask(), wanted, func(s isolate.Status, measured bool) {
		t.Measured = measured
		if r.MayBeInitStep = r.MayBeInitStep && s.InitStep; r.MayBeInitStep && a.restartable(t) {
			a.supervisor.Signal(t.SupervisorHandle(), syscall.SIGKILL)
			return
		}
		t.Container = s
		if t.Kill == nil {
			stopTimer(t.CompletionTimer) // it was set without knowing when the container had started
			a.startCompletionTimer(t)
		}
		a.published.PutTask(t.Key, a.work.View(t))
		a.resumeChecks(t)
	})
}

// retryExecutorStatus completes the recovery of an executor once its container's status is readable.
func (a *Agent) retryExecutorStatus(e *workload.Executor) {
	wanted := func() bool { return e.Running() && e.Container.PID == 0 }
	a.supervisor.RetryReattach(e.SupervisorHandle(), false, wanted, func(s isolate.Status, measured bool) {
		e.Container, e.Measured = s, measured
		a.published.PutExecutor(e.Key(), e.View())
		for _, t := range e.SortedTasks() {
			a.published.PutTask(t.Key, a.work.View(t))
			a.resumeChecks(t)
		}
	})
}
