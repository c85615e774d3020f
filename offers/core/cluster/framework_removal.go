package cluster

import (
	"slices"

	"muster/offers/extension/nodestate"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/task"
	"muster/offers/view"
)

// RemoveFramework removes a framework because its failover timeout has expired or because it is being evicted. The
// framework's ID cannot be used again.
func (c *Cluster) RemoveFramework(f *Framework) {
	c.DeleteFramework(f)
	c.Removed[f.ID] = true
	c.ProposeWithRetry(c.RemoveFrameworkOp(f), func() {
		if c.Registry.FrameworkRemoved(f.ID) {
			delete(c.Removed, f.ID)
		}
	})
}

func (c *Cluster) RemoveFrameworkOp(f *Framework) *registry.Op {
	return &registry.Op{Op: &registry.Op_RemoveFramework{RemoveFramework: &registry.RemoveFramework{
		FrameworkId: f.Info.GetId(), Time: new(c.Now.UnixNano()),
	}}}
}

// DeleteFramework deletes a framework from the leader's memory and tells all agents to kill its tasks.
func (c *Cluster) DeleteFramework(f *Framework) {
	if c.Frameworks[f.ID] != f {
		return
	}
	c.deactivate(f)
	c.Timers.Stop(f.Deadline)
	c.QueuedCalls.Reject(f)
	agents := c.AgentsOf(f)
	if _, _, ok := nodestate.Volume(f.Info); ok { // an agent can have the volume without a task
		agents = SortedValues(c.Agents)
	}
	for _, a := range agents {
		c.ShutdownFramework(a, f.ID)
	}
	for _, t := range c.duplicateTasks(f) {
		c.RemoveTask(t)
	}
	for _, t := range f.Tasks.Sorted() {
		c.SetTaskState(t, c.NewTaskStatus(t.ID, t.Agent, t.ExecutorID, mesos.TaskState_TASK_KILLED,
			mesos.TaskStatus_REASON_FRAMEWORK_REMOVED, "Framework "+f.ID+" removed"), mesos.TaskState_TASK_KILLED)
		c.RemoveTask(t)
	}
	for _, id := range f.Lost {
		c.Publish(view.TaskEvent(f.Unreachable[id].WithState(mesos.TaskState_TASK_KILLED), nil, true))
		c.Publish(view.TaskRemovedEvent(f.ID, id, true))
		c.UnreachableTasks.ByAgent.Remove(f.Unreachable[id].Agent, f.Unreachable[id])
	}
	for _, a := range agents {
		c.RemoveExecutors(a, f.ID)
	}
	if s := f.Session; s != nil {
		c.Sessions.Close(s)
	}
	c.Operations.releaseFramework(f)
	c.UnlistFramework(f)
	c.ResumableSessions.Remove(f.ResumableSession, f)
	c.Dirty.removeFramework(f)
	c.InverseOffers.removeFramework(f)
	c.Allocator.RemoveFramework(f.ID)
	c.Publish(view.FrameworkEvent(f.View(c.Now)))
	c.Publish(view.FrameworkRemovedEvent(f.ID))
}

// AgentsOf returns the agents that have tasks or executors of a framework, sorted by ID.
func (c *Cluster) AgentsOf(f *Framework) []*Agent {
	have := map[string]*Agent{}
	for t := range f.Tasks.All {
		if a := c.Agents[t.Agent]; a != nil {
			have[a.ID] = a
		}
	}
	for _, t := range c.duplicateTasks(f) {
		have[t.Agent] = c.Agents[t.Agent]
	}
	for a := range c.ExecutorAgents[f.ID] {
		have[a.ID] = a
	}
	return SortedValues(have)
}

// duplicateTasks returns the tasks of a framework that are marked Duplicate and still exist on an agent.
//
// Two agents can run tasks with the same ID if the first agent was partitioned and a new leader did not know about its
// task. The leader kills the copy that it finds last. The framework receives updates only for the other copy.
func (c *Cluster) duplicateTasks(f *Framework) []*task.Task {
	var out []*task.Task
	for _, t := range f.DuplicateTasks {
		if a := c.Agents[t.Agent]; t.Duplicate && a != nil && a.Tasks.Get(t.Key()) == t {
			out = append(out, t)
		}
	}
	f.DuplicateTasks = out
	return slices.Clone(out)
}

// WasRemoved reports whether the framework with this ID was removed and must not subscribe again.
func (c *Cluster) WasRemoved(id string) bool {
	return c.Removed[id] || c.Registry.FrameworkRemoved(id)
}
