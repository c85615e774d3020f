package master

import (
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// inherited is the set of completed tasks that a new leader has copied from the previous leader's view. The copy
// preserves the history of agents that failed together with the previous leader. An entry is removed when an agent
// reports the same task.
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

// filterHistory removes the already published tasks from an agent's list of completed tasks. Without this filter, a
// task that the leader terminated would be listed twice, because the leader and the agent record different end times.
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
