package master

import (
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// inherited is the set of completed tasks that this node knew from the previous leader's view. Agents report their
// completed tasks too, but agents that failed together with that leader cannot. An entry is removed when an agent
// reports the task.
type inherited map[[2]string]struct{} // keyed by framework ID and task ID

func nameOf(t *mesos.Task) [2]string {
	return [2]string{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
}

// inherit publishes the completed tasks from the previous leader's view.
func (r *leaderTerm) inherit(ended []*mesos.Task) {
	if len(ended) == 0 {
		return
	}
	r.inherited = make(inherited, len(ended))
	for _, t := range ended {
		r.inherited[nameOf(t)] = struct{}{}
	}
	r.position++
	r.published.put(view.HistoryEvent(&protocol.History{Tasks: ended}))
}

// filterHistory returns the tasks in an agent's history that have not been published yet. A task that the leader
// terminated, for example with its framework, has a different end time on the agent and would otherwise be listed
// twice.
func (i inherited) filterHistory(h *protocol.History) *protocol.History {
	out := &protocol.History{}
	for _, t := range h.GetTasks() {
		if _, known := i[nameOf(t)]; known {
			delete(i, nameOf(t))
		} else {
			out.Tasks = append(out.Tasks, t)
		}
	}
	return out
}
