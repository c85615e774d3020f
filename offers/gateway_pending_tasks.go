package offers

import (
	"muster/offers/cluster"
	"muster/offers/protocol"
)

// pending takes in tasks that an earlier leader said it would launch. Each gets a
// status: from its agent, or, when the agent does not know it, from here. Agent and gateway may come in
// any order. A RunTask of the old leader cannot come later: the agent has seen the new term.
func (m *Master) pending(msg *protocol.Pending) {
	f := m.Frameworks[msg.GetFrameworkId().GetValue()]
	if f == nil {
		return // its gateway announces the framework first; there is nobody to tell
	}
	for _, p := range msg.GetTasks() {
		t := &cluster.PendingTask{Task: p.GetTaskId().GetValue(), Agent: p.GetAgentId().GetValue(), Executor: p.GetExecutorId().GetValue()}
		if t.Task == "" || f.Done.Has(t.Task) {
			continue // a gateway without the framework's stream does not see how a task ends
		}
		if f.Unanswered[t.Agent] == nil {
			f.Unanswered[t.Agent] = map[string]*cluster.PendingTask{}
		}
		f.Unanswered[t.Agent][t.Task] = t
		m.AwaitingTaskStatus.Add(t.Agent, f.ID)
	}
	m.answerPending(f)
}

// answerPending answers what can be said of a framework's unheard-of tasks by now.
func (m *Master) answerPending(f *cluster.Framework) {
	for _, agent := range cluster.SortedKeys(f.Unanswered) {
		m.AnswerPendingOn(f, agent)
	}
}
