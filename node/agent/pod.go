package agent

import (
	"context"
	"time"

	"muster/isolate"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// pod implements the default executor inside the agent. The executor's container runs no command. It holds the network,
// IPC namespace, host name and limits that its tasks share, and each task runs in a container nested in it. The limits
// are the sum over the executor and its tasks, and change as tasks start and exit. A task group is admitted and
// checkpointed atomically, and starts when none of its tasks is waiting for resources.
// Mesos: src/launcher/default_executor.cpp.
type pod struct {
	a *Agent
	e *workload.Executor
}

func (p *pod) Run(t *workload.Task) {
	if p.e.Exited() || p.e.Stop != nil {
		p.a.finishTask(t, verdict.ByAgent(verdict.DroppedState(t.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Executor terminating"))
		return
	}
	t.SetPhase(workload.WaitingForExecutor)
	p.a.published.PutTask(t.Key, p.a.work.View(t))
	if p.e.State < workload.ExecutorStarting || p.e.PendingExit != nil {
		p.start()
		return
	}
	p.deliver()
}

func (p *pod) start() {
	p.a.startExecutor(p.e, p.e.Claim.Volumes, func(s isolate.Status, measured bool) {
		p.a.executorAttached(p.e, s, measured)
		for _, t := range p.e.SortedTasks() {
			p.a.resumeChecks(t) // after a daemon restart, a task can be recovered before its pod
		}
		if !p.stopIfIdle() {
			p.deliver()
		}
	})
}

// deliver starts the tasks that are waiting for the executor's container, after resizing the container for them.
func (p *pod) deliver() {
	if !p.e.Running() || p.a.resizeExecutor(p.e, p.deliver) {
		return
	}
	for _, t := range p.e.SortedTasks() {
		if t.Phase == workload.WaitingForExecutor && p.groupReady(t) {
			p.a.start(t)
		}
	}
}

// groupReady reports whether a task's group is ready to start. It is not ready while another task of the group is being
// checkpointed or is waiting for resources, or if another task has terminated unsuccessfully.
func (p *pod) groupReady(t *workload.Task) bool {
	for _, o := range p.e.GroupSiblings(t) {
		if o.Phase == workload.Checkpointing || o.Phase == workload.WaitingForResources || o.Phase == workload.Terminated && o.State() != mesos.TaskState_TASK_FINISHED {
			return false
		}
	}
	return true
}

func (p *pod) Kill(t *workload.Task) {
	if t.Phase == workload.WaitingForExecutor {
		p.a.neverStarted(t)
		return
	}
	commandRunner{p.a}.Kill(t)
}

// TaskTerminated destroys a terminated task's container. Unless the task reached TASK_FINISHED, the other tasks in its
// group are killed, as in Mesos's default policy. Each of them gets its own grace period, whereas Mesos gives them all
// 3 s. The executor exits with its last task.
func (p *pod) TaskTerminated(t *workload.Task) {
	p.a.destroy(t.SupervisorHandle(), t.Measured, t.Info().GetResources())
	if t.State() != mesos.TaskState_TASK_FINISHED {
		for _, o := range p.e.GroupSiblings(t) {
			if o.Kill == nil {
				p.a.kill(o, workload.Kill{Grace: p.a.gracePeriod(o, nil), FailedGroupTask: t.Key.Task})
			}
		}
	}
	if !p.stopIfIdle() {
		p.deliver()
	}
}

// stopIfIdle stops the executor if it has no live tasks, and reports whether it did.
func (p *pod) stopIfIdle() bool {
	if p.e.HasActiveTasks() {
		return false
	}
	p.stop()
	if p.e.State == workload.ExecutorStarting {
		p.e.Cancel(errKilled) // the executor exits when the start job returns
	} else {
		p.a.executorExited(p.e, isolate.Exit{})
	}
	return true
}

// stop marks the executor as stopping, so that it rejects new tasks.
func (p *pod) stop() {
	if p.e.Stop == nil {
		p.e.Stop = &workload.ExecutorStop{}
	}
}

// checkParentExit is called when a task's container has exited. It waits briefly to see whether the pod's container has
// exited too, handles that exit if so, and then invokes the callback. Nested containers die with their parent, and in
// that case the parent's exit is the reason that should be reported.
func (p *pod) checkParentExit(then func()) {
	const exitTimeout = 2 * time.Second // long enough for a pod and its nested containers to exit on a busy machine
	a, id := p.a, p.e.ContainerID()
	a.loop.Spawn(func() {
		ctx, cancel := context.WithTimeout(a.ctx, exitTimeout)
		defer cancel()
		exit, err := a.driver.Wait(ctx, id)
		a.loop.Post(func() {
			if err == nil {
				a.executorStopped(p.e, exit)
			}
			then()
		})
	})
}

func (p *pod) Exited() {}

func (p *pod) MayHaveLostAgent() bool { return false }

// RecoverExecutor resumes an executor that a previous daemon launched. It starts the pod's container again; if the
// container still exists, the start only reattaches to it. The tasks are recovered separately by RecoverTask.
func (p *pod) RecoverExecutor(rebooted bool) {
	switch {
	case p.e.Exited():
		p.a.executorExitPersisted(p.e)
	case rebooted && restartableExecutor(p.e, p.a.survivesReboot):
		p.a.inventory.Acquire(p.e.Claim)
		p.e.Advance(workload.ExecutorRunning)
		p.e.PendingExit = &isolate.Exit{Lost: true}
	case rebooted:
		p.a.terminateExecutor(p.e, verdict.MachineRestarted(), isolate.Exit{Lost: true})
	case !p.e.HasActiveTasks():
		p.a.executorExited(p.e, isolate.Exit{})
	default:
		p.a.inventory.Acquire(p.e.Claim)
		p.a.supervisor.MarkRecovering(p.e.ContainerID())
		p.start()
		if p.e.Framework.Shutdown {
			p.stop()
		}
	}
}

func (p *pod) RecoverTask(t *workload.Task, rebooted bool) {
	if rebooted && p.e.PendingExit != nil {
		p.a.recoverAfterReboot(t)
	} else if t.HasReached(mesos.TaskState_TASK_RUNNING) || t.HasReached(mesos.TaskState_TASK_KILLING) {
		p.a.claimResources(t)
		p.a.reattach(t)
	} else {
		p.a.restart(t)
	}
	for _, o := range p.e.GroupSiblings(t) {
		if o.Phase == workload.Terminated && o.State() != mesos.TaskState_TASK_FINISHED {
			// The previous daemon died before it killed this task.
			p.a.kill(t, workload.Kill{Grace: p.a.gracePeriod(t, nil), FailedGroupTask: o.Key.Task})
			return
		}
	}
}

// Shutdown kills all tasks within the executor's grace period, and then stops the executor.
func (p *pod) Shutdown() {
	p.stop()
	most := p.a.work.ShutdownGracePeriod(p.e)
	for _, t := range p.e.SortedTasks() {
		p.a.kill(t, workload.Kill{Grace: min(p.a.gracePeriod(t, nil), most)})
	}
	p.stopIfIdle()
}

// Message drops the message, because a default executor has no process that could receive it.
func (p *pod) Message([]byte) {
	p.a.log.Debug("dropping message to default executor", "framework_id", p.e.Framework.ID, "executor_id", p.e.ID)
}
