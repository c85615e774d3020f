package master

import (
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// inherited are the tasks that had ended by the last that this node knew of the leader before. The
// agents tell of them too, but for those that were lost with it. What an agent has told is forgotten.
type inherited map[[2]string]struct{} // by framework and ID

func nameOf(t *mesos.Task) [2]string {
	return [2]string{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
}

// inherit publishes them.
func (r *reign) inherit(ended []*mesos.Task) {
	if len(ended) == 0 {
		return
	}
	r.inherited = make(inherited, len(ended))
	for _, t := range ended {
		r.inherited[nameOf(t)] = struct{}{}
	}
	r.told++
	r.published.put(view.HistoryEvent(&protocol.History{Tasks: ended}))
}

// others returns what of an agent's history is not published yet. A task that a leader ended, as with
// its framework, ended at another time by its agent's clock, and would be there twice.
func (i inherited) others(h *protocol.History) *protocol.History {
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
