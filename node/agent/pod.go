package agent

import (
	"context"
	"time"

	"muster/isolate"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// pod runs the tasks of a default executor, which the agent itself is: the
// executor's container runs no command, but holds what its tasks share — network,
// IPC, host name, limits — and each task has a container of its own nested in it.
// Limits are those of executor and tasks together, and change as tasks come and go. Tasks of a group are taken up
// and written down together or not at all, and started when none of them waits for resources any more.
// Mesos: src/launcher/default_executor.cpp.
type pod struct {
	a *Agent
	e *workload.Executor
}

func (p *pod) Run(t *workload.Task) {
	if p.e.Exited() || p.e.Stop != nil {
		p.a.end(t, verdict.ByAgent(verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Executor terminating"))
		return
	}
	t.Enter(workload.WaitingForExecutor)
	p.a.published.PutTask(t.Key, p.a.work.View(t))
	if p.e.State < workload.ExecutorStarting {
		p.start()
		return
	}
	p.deliver()
}

func (p *pod) start() {
	p.a.startExecutor(p.e, p.e.Claim.Volumes, func(s isolate.Status, measured bool) {
		p.a.executorAttached(p.e, s, measured)
		if !p.stopIfIdle() {
			p.deliver()
		}
	})
}

// deliver starts the tasks that wait for the executor's container, once that has room
// for them.
func (p *pod) deliver() {
	if !p.e.Running() || p.a.resizeExecutor(p.e, p.deliver) {
		return
	}
	for _, t := range p.e.Sorted() {
		if t.Phase == workload.WaitingForExecutor && p.groupReady(t) {
			p.a.start(t)
		}
	}
}

// groupReady tells whether no other of t's group waits for resources, or has ended so that t ends, too.
func (p *pod) groupReady(t *workload.Task) bool {
	for _, o := range p.e.Group(t) {
		if o.Phase == workload.Writing || o.Phase == workload.WaitingForResources || o.Phase == workload.Ended && o.State() != mesos.TaskState_TASK_FINISHED {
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
	commands{p.a}.Kill(t)
}

// TaskEnded removes t's container. A task that did not finish takes the others of its group
// with it, as Mesos's default policy has it, but each within its own grace period, where Mesos gives all 3 s;
// and the last one the executor.
func (p *pod) TaskEnded(t *workload.Task) {
	p.a.destroy(t.Supervised(), t.Measured, t.Info().GetResources())
	if t.State() != mesos.TaskState_TASK_FINISHED {
		for _, o := range p.e.Group(t) {
			if o.Kill == nil {
				p.a.kill(o, workload.Kill{Grace: p.a.grace(o, nil), FailedGroupTask: t.Key.Task})
			}
		}
	}
	if !p.stopIfIdle() {
		p.deliver()
	}
}

// stopIfIdle ends an executor without tasks.
func (p *pod) stopIfIdle() bool {
	if p.e.Live() {
		return false
	}
	p.stop()
	if p.e.State == workload.ExecutorStarting {
		p.e.Cancel(errKilled) // it ends when that job has
	} else {
		p.a.executorExited(p.e, isolate.Exit{})
	}
	return true
}

// stop has the executor take up no more tasks.
func (p *pod) stop() {
	if p.e.Stop == nil {
		p.e.Stop = &workload.ExecutorStop{}
	}
}

// checkParentExit has then called, after the executor's exit if its container has ended, or does
// right now: whatever is nested in it ends with it, and that is then the reason.
func (p *pod) checkParentExit(then func()) {
	const moment = 2 * time.Second // to see the end of it and of all in it on a busy machine
	a, id := p.a, p.e.ContainerID()
	a.loop.Spawn(func() {
		ctx, cancel := context.WithTimeout(a.ctx, moment)
		defer cancel()
		exit, err := a.driver.Wait(ctx, id)
		a.loop.Post(func() {
			if err == nil {
				a.executorExited(p.e, exit)
			}
			then()
		})
	})
}

func (p *pod) Exited() {}

func (p *pod) LeftByDaemon() bool { return false }

// RecoverExecutor carries on with an executor of an earlier daemon. Its container is started,
// which finds what was there; its tasks follow by themselves.
func (p *pod) RecoverExecutor(rebooted bool) {
	switch {
	case p.e.Exited():
		p.a.executorExitPersisted(p.e)
	case rebooted:
		p.a.endExecutor(p.e, verdict.MachineRestarted(), isolate.Exit{Lost: true})
	case !p.e.Live():
		p.a.executorExited(p.e, isolate.Exit{})
	default:
		p.a.inventory.Take(p.e.Claim)
		p.start()
		if p.e.Framework.Shutdown {
			p.stop()
		}
	}
}

func (p *pod) RecoverTask(t *workload.Task, _ bool) {
	if t.Was(mesos.TaskState_TASK_RUNNING) || t.Was(mesos.TaskState_TASK_KILLING) {
		p.a.take(t)
		p.a.reattach(t)
	} else {
		p.a.restart(t)
	}
	for _, o := range p.e.Group(t) {
		if o.Phase == workload.Ended && o.State() != mesos.TaskState_TASK_FINISHED {
			p.a.kill(t, workload.Kill{Grace: p.a.grace(t, nil), FailedGroupTask: o.Key.Task}) // the earlier daemon came no further
			return
		}
	}
}

// Shutdown ends all tasks, within the time that their executor has for it, and the
// executor with them.
func (p *pod) Shutdown() {
	p.stop()
	most := p.a.work.GraceOf(p.e)
	for _, t := range p.e.Sorted() {
		p.a.kill(t, workload.Kill{Grace: min(p.a.grace(t, nil), most)})
	}
	p.stopIfIdle()
}

// Preempt ends all tasks, and the executor with them.
func (p *pod) Preempt(why string) {
	for _, t := range p.e.Sorted() {
		p.a.kill(t, workload.Kill{Preempted: why})
	}
}

// Message: there is no program that could read it.
func (p *pod) Message([]byte) {
	p.a.log.Debug("message to a default executor dropped", "framework_id", p.e.Framework.ID, "executor_id", p.e.ID)
}
