package cluster

import (
	"muster/offers/mesos"
	"muster/offers/task"
	"muster/offers/view"
)

// AddTask adds a task to an agent and, unless the task is terminal, accounts for its resources.
func (c *Cluster) AddTask(a *Agent, t *task.Task) {
	a.Tasks.Put(t)
	f := c.Frameworks[t.Framework]
	if !t.Duplicate && f != nil {
		f.Tasks.Put(t)
	}
	if t.Msg.GetState().Terminal() {
		t.Freed = true
	} else {
		c.addUsage(a, f, *t.Resources)
	}
	if !t.Duplicate {
		c.Publish(view.TaskEvent(t.Msg, nil, false))
	}
}

// RemoveTask removes a finished task and releases its resources.
func (c *Cluster) RemoveTask(t *task.Task) {
	a, f := c.Agents[t.Agent], c.Frameworks[t.Framework]
	if a != nil {
		c.Release(a, t)
		a.Tasks.Remove(t.Key())
		c.LessOn(a)
	}
	if f != nil {
		f.Tasks.Remove(t)
	}
	if !t.Duplicate {
		c.Publish(view.TaskRemovedEvent(t.Framework, t.ID, true))
	}
}

// Release returns a task's resources to the allocator. It is idempotent.
func (c *Cluster) Release(a *Agent, t *task.Task) {
	if t.Freed {
		return
	}
	t.Freed = true
	c.subtractUsage(a, c.Frameworks[t.Framework], *t.Resources)
	c.Recover(t.Framework, a.ID, *t.Resources, nil)
	c.ReleaseExecutor(a, t.Framework, t.ExecutorID)
}

// SetState records a task's status s and its latest state, which may be newer than s. It releases the resources of a
// terminal task.
// Mesos: src/master/master.cpp, Master::updateTask.
func (c *Cluster) SetState(t *task.Task, s *mesos.TaskStatus, latest mesos.TaskState) {
	kept := t.Update(s, latest)
	if a := c.Agents[t.Agent]; a != nil {
		switch e := a.Executors[t.Framework][t.ExecutorID]; {
		case t.Msg.GetState().Terminal():
			c.Release(a, t)
		case e != nil && t.Msg.GetState() != mesos.TaskState_TASK_STAGING:
			e.Started = true
		}
	}
	if !t.Duplicate {
		c.Publish(view.TaskEvent(t.Msg, kept, false))
	}
}

// Matches reports whether a call's optional agent ID is either unset or equal to the given agent's ID.
func Matches(agent string, named *mesos.AgentID) bool {
	return named == nil || named.GetValue() == agent
}

// End removes a task and sends its framework the terminal status s, which the leader generated and which needs no
// acknowledgement.
func (c *Cluster) End(t *task.Task, s *mesos.TaskStatus) {
	f := c.Frameworks[t.Framework]
	if f != nil {
		if st := f.Caps.State(s.GetState()); st != s.GetState() {
			s.State = st.Enum()
		}
	}
	c.SetState(t, s, s.GetState())
	if f != nil && !t.Duplicate {
		c.SendStatus(f, s)
	}
	c.RemoveTask(t)
}
