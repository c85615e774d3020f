package agent

import (
	"muster/node/agent/checkpoint"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// updateFramework stores the new FrameworkInfo of a framework that has tasks or operations on this agent. It also
// resends the framework's unacknowledged updates immediately, because the framework may just have reconnected. Mesos:
// src/slave/slave.cpp, Slave::updateFramework.
func (a *Agent) updateFramework(info *mesos.FrameworkInfo) {
	a.operations.Resend(info.GetId().GetValue())
	f := a.work.Frameworks[info.GetId().GetValue()]
	if f == nil {
		return
	}
	f.Info = info
	a.journal.Append(nil, &checkpoint.Record{Record: &checkpoint.Record_Framework{Framework: info}})
	for _, t := range a.work.SortedTasks() {
		if t.Framework == f {
			a.published.PutTask(t.Key, a.work.View(t))
			a.resend(t)
		}
	}
}

// shutdownFramework kills all tasks and executors of a removed framework.
func (a *Agent) shutdownFramework(id string) {
	a.deleteNodeState(id)
	f := a.work.Frameworks[id]
	if f == nil || f.Shutdown {
		return
	}
	f.Shutdown = true
	for _, t := range a.work.Tasks {
		if t.Framework == f {
			t.Claim.FrameworkRemoved, t.Executor.Claim.FrameworkRemoved = true, true
		}
	}
	for _, e := range f.Executors {
		e.Claim.FrameworkRemoved = true
	}
	a.journal.Append(nil, &checkpoint.Record{Record: &checkpoint.Record_Shutdown{Shutdown: &checkpoint.Shutdown{
		FrameworkId: &mesos.FrameworkID{Value: &id},
	}}})
	for _, e := range a.work.Executors() {
		if e.Framework == f {
			e.Control.Shutdown()
		}
	}
	for _, t := range a.work.SortedTasks() {
		if t.Framework == f && t.Executor.IsCommandTask() {
			a.kill(t, workload.Kill{Grace: a.gracePeriod(t, nil)})
		}
	}
	a.removeAbandonedTasks()
}

// shutdownExecutor shuts down an executor. If the ID belongs to a command task, it kills that task.
func (a *Agent) shutdownExecutor(m *protocol.ShutdownExecutor) {
	f := a.work.Frameworks[m.GetFrameworkId().GetValue()]
	if f == nil {
		return
	}
	if e := f.Executors[m.GetExecutorId().GetValue()]; e != nil {
		e.Control.Shutdown()
		return
	}
	if t := a.work.Tasks[checkpoint.Key{Framework: f.ID, Task: m.GetExecutorId().GetValue()}]; t != nil && t.Executor.IsCommandTask() {
		a.kill(t, workload.Kill{Grace: a.gracePeriod(t, nil)})
	}
}

// frameworkMessage forwards a framework's message to an executor. Delivery is best effort. Messages for command tasks
// are dropped, because they have no executor process.
func (a *Agent) frameworkMessage(m *protocol.FrameworkMessage) {
	f := a.work.Frameworks[m.GetFrameworkId().GetValue()]
	if f != nil && f.Executors[m.GetExecutorId().GetValue()] != nil {
		a.counts.MessagesDelivered.Add(1)
		f.Executors[m.GetExecutorId().GetValue()].Control.Message(m.GetData())
		return
	}
	a.counts.MessagesDropped.Add(1)
	a.log.Debug("dropping message to executor", "framework_id", m.GetFrameworkId().GetValue(), "executor_id", m.GetExecutorId().GetValue())
}
