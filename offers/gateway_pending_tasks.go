package offers

import (
	"muster/offers/cluster"
	"muster/offers/protocol"
)

// addPendingTasks handles a gateway's list of tasks that an earlier leader accepted. Each task gets a status from its
// agent, or from this leader if the agent does not know it. The agent and the gateway may connect in either order. A
// RunTask from the old leader cannot take effect later, because the agent has seen the new term.
func (m *Master) addPendingTasks(msg *protocol.Pending) {
	f := m.Frameworks[msg.GetFrameworkId().GetValue()]
	if f == nil {
		return // the gateway announces the framework first, so an unknown framework has no stream to notify
	}
	for _, p := range msg.GetTasks() {
		t := &cluster.PendingTask{Task: p.GetTaskId().GetValue(), Agent: p.GetAgentId().GetValue(), Executor: p.GetExecutorId().GetValue()}
		if t.Task == "" || f.Done.Has(t.Task) {
			continue // a gateway that does not serve the framework's stream cannot see that the task has finished
		}
		if f.Unanswered[t.Agent] == nil {
			f.Unanswered[t.Agent] = map[string]*cluster.PendingTask{}
		}
		f.Unanswered[t.Agent][t.Task] = t
		m.AwaitingTaskStatus.Add(t.Agent, f.ID)
	}
	m.resolvePendingTasks(f)
}

// resolvePendingTasks sends statuses for those of a framework's pending tasks whose outcome is now known.
func (m *Master) resolvePendingTasks(f *cluster.Framework) {
	for _, agent := range cluster.SortedKeys(f.Unanswered) {
		m.AnswerPendingOn(f, agent)
	}
}
