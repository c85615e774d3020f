package cluster

import (
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/recent"
	"muster/offers/task"
)

// awaitedEnds are what a framework wants to end, and agents may not have heard of: tasks that no agent has named
// yet to this leader, and executors, whose agent may lose its link before the message arrives. An agent is told when it registers.
// Who starts something anew under the same ID does not want it to end any more.
type awaitedEnds struct {
	Tasks     recent.Map[string, AwaitedKill]
	Executors recent.Set[ExecutorOn]
}

type AwaitedKill struct {
	Agent *mesos.AgentID // on which the task is; nil: on any
	Kill  *task.Kill
}

// ExecutorOn is an executor, or the task that has none of its own, and its agent.
type ExecutorOn struct{ Agent, ID string }

// Adopted returns whether the task that an agent names is to end.
func (e *awaitedEnds) Adopted(t *task.Task) *task.Kill {
	k, ok := e.Tasks.Get(t.ID)
	if !ok || !Matches(t.Agent, k.Agent) {
		return nil
	}
	e.Tasks.Remove(t.ID)
	return k.Kill
}

// Launched forgets what was to end and is begun anew.
func (e *awaitedEnds) Launched(t *task.Task) {
	e.Tasks.Remove(t.ID)
	e.Executors.Remove(executorOf(t))
}

func executorOf(t *task.Task) ExecutorOn {
	if t.ExecutorID == "" {
		return ExecutorOn{t.Agent, t.ID}
	}
	return ExecutorOn{t.Agent, t.ExecutorID}
}

func (c *Cluster) SendShutdown(a *Agent, f *Framework, executor string) {
	c.ToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownExecutor{
		ShutdownExecutor: &protocol.ShutdownExecutor{FrameworkId: f.Info.GetId(), ExecutorId: ExecutorID(executor)},
	}})
}

// ShutdownAgain tells an agent that registers which of its executors are to end.
func (c *Cluster) ShutdownAgain(a *Agent) {
	told := map[[2]string]bool{} // by framework and executor
	tell := func(f *Framework, on ExecutorOn) {
		if f != nil && !told[[2]string{f.ID, on.ID}] && f.Ends.Executors.Has(on) {
			told[[2]string{f.ID, on.ID}] = true
			c.SendShutdown(a, f, on.ID)
		}
	}
	for _, id := range SortedKeys(a.Executors) {
		for _, e := range SortedKeys(a.Executors[id]) {
			tell(c.Frameworks[id], ExecutorOn{a.ID, e})
		}
	}
	for _, t := range a.Tasks {
		if !t.Freed {
			tell(c.Frameworks[t.Framework], executorOf(t))
		}
	}
}
