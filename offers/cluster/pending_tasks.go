package cluster

import (
	"hash/maphash"
	"slices"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

// PendingTask was accepted by an earlier leader, and its framework has heard
// nothing of it since.
type PendingTask struct{ Task, Agent, Executor string }

// AgentSettled goes on with the unheard-of tasks of an agent of which more is known now.
func (c *Cluster) AgentSettled(agent string) {
	for _, id := range SortedKeys(c.AwaitingTaskStatus[agent]) {
		if f := c.Frameworks[id]; f != nil {
			c.AnswerPendingOn(f, agent)
		} else {
			c.AwaitingTaskStatus.Remove(agent, id)
		}
	}
	c.closeInheritedStreams()
}

func (c *Cluster) AnswerPendingOn(f *Framework, agent string) {
	if !f.Subscribed() || c.Busy(agent) {
		return
	}
	a := c.Agents[agent]
	where := c.AgentState(agent)
	if where == AgentAwaited || a != nil && a.Link == nil {
		return // what it says when it is back decides
	}
	for _, p := range Sorted(f.Unanswered[agent]) {
		if f.Tasks.Get(p.Task) != nil || f.Unreachable[p.Task] != nil || f.Done.Has(p.Task) || a != nil && a.hadEnded(c.seed, f.ID, p.Task) {
			continue // its agent knows it: its updates come, or have come
		}
		s := c.Status(p.Task, p.Agent, p.Executor, mesos.TaskState_TASK_DROPPED, mesos.TaskStatus_REASON_RECONCILIATION,
			"The task was lost when the leading master failed over")
		switch where {
		case AgentUnreachable:
			s.State = mesos.TaskState_TASK_UNREACHABLE.Enum()
			s.UnreachableTime = c.UnreachableSince(agent)
		case AgentGone:
			s.State = mesos.TaskState_TASK_GONE_BY_OPERATOR.Enum()
		}
		c.Tell(f, s)
	}
	delete(f.Unanswered, agent)
	c.AwaitingTaskStatus.Remove(agent, f.ID)
}

// Answered notes that a framework has heard of a task.
func (c *Cluster) Answered(f *Framework, task string) {
	if f.Session == nil {
		return
	}
	for agent, tasks := range f.Unanswered {
		delete(tasks, task)
		if len(tasks) == 0 {
			delete(f.Unanswered, agent)
		}
	}
}

// EndedBefore notes the tasks of which an agent says that they ended, and that
// their frameworks know it. Of millions few are ever asked about, so there are but their hashes.
func (c *Cluster) EndedBefore(a *Agent, reg *protocol.Register) {
	a.ended = nil
	if n := len(reg.GetEnded()); n > 0 {
		a.ended = make([]uint64, 0, n)
	}
	for _, t := range reg.GetEnded() {
		a.ended = append(a.ended, hashOf(c.seed, t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()))
	}
}

// hadEnded reports whether an agent said so of a task.
func (a *Agent) hadEnded(seed maphash.Seed, framework, task string) bool {
	return slices.Contains(a.ended, hashOf(seed, framework, task))
}

func hashOf(seed maphash.Seed, framework, task string) uint64 {
	return maphash.String(seed, framework)*31 + maphash.String(seed, task)
}
