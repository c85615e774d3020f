package link

import (
	"sync"

	"muster/offers/mesos"
	"muster/offers/view"
)

// previousView retains the tasks of agents that have not re-registered after a leader failover. They come from the
// previous leader's view, which is the only source for these tasks until the agents return.
type previousView struct {
	mu    sync.Mutex
	lost  *view.View               // the previous leader's view; nil once its tasks have been extracted
	tasks map[string][]*mesos.Task // tasks by agent ID
}

// set stores the final view of a leader that was lost.
func (f *previousView) set(v *view.View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lost = v
}

// last returns the final view of the previous leader, or nil if it has been released.
func (f *previousView) last() *view.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lost
}

// awaited returns the tasks of the agents that view v lists as not yet re-registered. It frees the retained tasks of
// all other agents.
func (f *previousView) awaited(v *view.View) (out []*mesos.Task) {
	f.mu.Lock()
	defer f.mu.Unlock()
	left := map[string][]*mesos.Task{}
	for _, a := range v.RecoveredAgents() {
		left[a.GetId().GetValue()] = f.tasks[a.GetId().GetValue()]
	}
	// Extract the tasks from the previous view only if v is from a new leader. Equal master IDs mean that v predates
	// the failover.
	if f.lost != nil && f.lost.Master().GetInfo().GetId() != v.Master().GetInfo().GetId() {
		f.collectTasks(left)
		f.lost = nil
	}
	if f.lost == nil {
		f.tasks = left
	}
	for _, a := range v.RecoveredAgents() {
		out = append(out, left[a.GetId().GetValue()]...)
	}
	return out
}

// collectTasks copies unfinished tasks from the previous leader's view into the map `left`, keyed by agent ID. It
// covers the agents that were registered with that leader.
func (f *previousView) collectTasks(left map[string][]*mesos.Task) {
	for id := range left {
		if f.lost.Agent(id) != nil {
			left[id] = nil
		}
	}
	for run := range f.lost.TaskRuns() {
		for _, t := range run {
			id := t.GetAgentId().GetValue()
			if tasks, ok := left[id]; ok && !t.GetState().Terminal() && f.lost.Agent(id) != nil {
				left[id] = append(tasks, t)
			}
		}
	}
}
