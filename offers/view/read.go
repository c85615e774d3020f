package view

import (
	"iter"
	"maps"
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
)

// Synced reports whether the view has received a complete snapshot.
func (v *View) Synced() bool { return v.synced }

// Len returns the number of agents, frameworks, tasks, executors and offers in the view.
func (v *View) Len() int {
	n := v.agents.size + v.recovered.size + v.executors.size + v.offers.size
	for _, f := range slices.Concat(v.frameworks.values(), v.completed.values()) {
		n += 1 + f.tasks.size + f.unreachable.size + f.completed.size
	}
	return n
}

// Master returns the current leader, or nil if it is not known yet.
func (v *View) Master() *protocol.ViewEvent_Master { return v.master }

// Agents returns the registered agents, sorted by ID.
func (v *View) Agents() []*master.Response_GetAgents_Agent { return v.agents.values() }

// AgentRuns iterates over the result of Agents in chunks. See TaskRuns.
func (v *View) AgentRuns() iter.Seq[[]*master.Response_GetAgents_Agent] { return v.agents.lists }

// Agent returns the registered agent with the given ID, or nil if there is none.
func (v *View) Agent(id string) *master.Response_GetAgents_Agent {
	a, _ := v.agents.get(id)
	return a
}

// RecoveredAgents returns the agents that are in the registry but have not re-registered yet, sorted by ID.
func (v *View) RecoveredAgents() []*mesos.AgentInfo { return v.recovered.values() }

// UnreachableAgents returns the IDs of the unreachable agents.
func (v *View) UnreachableAgents() []string { return v.unreachable.keys() }

// UnreachableSince returns the time at which an agent became unreachable, or nil if it is not unreachable. The time is
// 0 if the leader did not report it.
func (v *View) UnreachableSince(id string) *mesos.TimeInfo {
	since, _ := v.unreachable.get(id)
	return since
}

// Frameworks returns the frameworks, sorted by ID.
func (v *View) Frameworks() []*master.Response_GetFrameworks_Framework {
	return frameworkStates(v.frameworks.values())
}

// Framework returns the framework with the given ID, even if it has completed, or nil if there is none.
func (v *View) Framework(id string) *master.Response_GetFrameworks_Framework {
	if f := v.find(id); f != nil {
		return f.state
	}
	return nil
}

// CompletedFrameworks returns the frameworks that were removed, oldest first.
func (v *View) CompletedFrameworks() []*master.Response_GetFrameworks_Framework {
	return frameworkStates(v.completed.values())
}

// Tasks returns the tasks of the given frameworks, or of all frameworks if none is given. The tasks are ordered by
// framework and then by task ID.
func (v *View) Tasks(frameworks ...string) []*mesos.Task {
	return concat(v.TaskRuns(frameworks...))
}

// TaskRuns iterates over the same tasks as Tasks, in the non-empty chunks (runs) in which the view stores them. The
// caller must not modify a chunk. The view does not modify chunks either, so two chunks that start at the same address
// have the same contents.
func (v *View) TaskRuns(frameworks ...string) iter.Seq[[]*mesos.Task] {
	return v.runs(frameworks, func(f *framework) iter.Seq[[]*mesos.Task] { return f.tasks.lists })
}

// runs iterates over the chunks of a task table, for each of the selected frameworks.
func (v *View) runs(frameworks []string, of func(*framework) iter.Seq[[]*mesos.Task]) iter.Seq[[]*mesos.Task] {
	return func(yield func([]*mesos.Task) bool) {
		for _, f := range v.selectFrameworks(frameworks) {
			for run := range of(f) {
				if !yield(run) {
					return
				}
			}
		}
	}
}

func concat[V any](runs iter.Seq[[]V]) (out []V) {
	for run := range runs {
		out = append(out, run...)
	}
	return out
}

// Task returns an active, unreachable or completed task, or nil if there is none.
func (v *View) Task(framework, id string) *mesos.Task {
	f := v.find(framework)
	if f == nil {
		return nil
	}
	if t, ok := f.tasks.get(id); ok {
		return t
	}
	if t, ok := f.unreachable.get(id); ok {
		return t
	}
	_, t, _ := f.completed.last(func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == id })
	return t
}

// CompletedCount returns the number of tasks that completed in state s, including those already evicted from the
// history.
func (v *View) CompletedCount(s mesos.TaskState) uint64 { return v.ended[s] }

// Termination describes how a task terminated, according to its last status.
type Termination struct {
	State  mesos.TaskState
	Source mesos.TaskStatus_Source
	Reason mesos.TaskStatus_Reason
}

// TerminationOf returns how a task terminated. The second result is false if its last status has no reason.
func TerminationOf(t *mesos.Task) (end Termination, reported bool) {
	n := len(t.GetStatuses())
	if n == 0 || t.GetStatuses()[n-1].Reason == nil {
		return Termination{}, false
	}
	return Termination{t.GetState(), t.GetStatuses()[n-1].GetSource(), t.GetStatuses()[n-1].GetReason()}, true
}

// TerminationCounts returns the number of completed tasks for each combination of state, source and reason. Tasks
// without a reason are not counted.
func (v *View) TerminationCounts() map[Termination]uint64 { return maps.Clone(v.ends) }

// CompletedCountOf is like CompletedCount, but counts only the tasks of one framework. It returns 0 for an unknown or
// completed framework.
func (v *View) CompletedCountOf(framework string, s mesos.TaskState) uint64 {
	if f, ok := v.frameworks.get(framework); ok {
		return f.ended[s]
	}
	return 0
}

// AgentTransitions counts agent registrations and removals.
type AgentTransitions struct {
	Registered, Reregistered uint64 // a recovered or unreachable agent counts only as Reregistered
	Unreachable, Removed     uint64 // Unreachable counts agents that became unreachable; Removed counts other removals
	NotReregistered          uint64 // agents that became unreachable without re-registering after a leader change
}

// AgentTransitions returns the agent registrations and removals since the view was created or reset.
func (v *View) AgentTransitions() AgentTransitions { return v.moves }

// UnreachableTasks is like Tasks, but returns the tasks on unreachable agents.
func (v *View) UnreachableTasks(frameworks ...string) []*mesos.Task {
	return concat(v.UnreachableTaskRuns(frameworks...))
}

// UnreachableTaskRuns iterates over the result of UnreachableTasks in chunks. See TaskRuns.
func (v *View) UnreachableTaskRuns(frameworks ...string) iter.Seq[[]*mesos.Task] {
	return v.runs(frameworks, func(f *framework) iter.Seq[[]*mesos.Task] { return f.unreachable.lists })
}

// CompletedTasks is like Tasks, but returns the completed tasks. Each framework's tasks are ordered by completion time.
func (v *View) CompletedTasks(frameworks ...string) []*mesos.Task {
	return concat(v.CompletedTaskRuns(frameworks...))
}

// CompletedTaskRuns iterates over the result of CompletedTasks in chunks. See TaskRuns.
func (v *View) CompletedTaskRuns(frameworks ...string) iter.Seq[[]*mesos.Task] {
	return v.runs(frameworks, func(f *framework) iter.Seq[[]*mesos.Task] { return f.completed.lists })
}

// Operations returns the operations that are pending or unacknowledged, sorted by agent.
func (v *View) Operations() []*mesos.Operation { return v.operations.values() }

// Offers returns the outstanding offers to the given frameworks, or to all frameworks if none is given.
func (v *View) Offers(frameworks ...string) []*mesos.Offer {
	if len(frameworks) == 0 {
		return v.offers.values()
	}
	want := map[string]bool{}
	for _, id := range frameworks {
		want[id] = true
	}
	var out []*mesos.Offer
	for _, o := range v.offers.values() {
		if want[o.GetFrameworkId().GetValue()] {
			out = append(out, o)
		}
	}
	return out
}

// OfferRuns iterates over all outstanding offers in chunks. See TaskRuns.
func (v *View) OfferRuns() iter.Seq[[]*mesos.Offer] { return v.offers.lists }

// InverseOffers returns the outstanding inverse offers to all frameworks.
func (v *View) InverseOffers() []*mesos.InverseOffer { return v.inverse.values() }

// InverseOfferRuns iterates over the result of InverseOffers in chunks. See TaskRuns.
func (v *View) InverseOfferRuns() iter.Seq[[]*mesos.InverseOffer] { return v.inverse.lists }

// Executors returns all executors except the implicit ones of command tasks.
func (v *View) Executors() []*master.Response_GetExecutors_Executor { return v.executors.values() }

// selectFrameworks returns the frameworks with the given IDs. If ids is empty, it returns all frameworks, with the
// completed frameworks last.
func (v *View) selectFrameworks(ids []string) []*framework {
	if len(ids) == 0 {
		return append(v.frameworks.values(), v.completed.values()...)
	}
	var out []*framework
	for _, id := range ids {
		if f := v.find(id); f != nil {
			out = append(out, f)
		}
	}
	return out
}

func (v *View) find(id string) *framework {
	if f, ok := v.frameworks.get(id); ok {
		return f
	}
	_, f, _ := v.completed.last(func(f *framework) bool { return f.id == id })
	return f
}

func frameworkStates(fs []*framework) []*master.Response_GetFrameworks_Framework {
	out := make([]*master.Response_GetFrameworks_Framework, 0, len(fs))
	for _, f := range fs {
		if f.state != nil {
			out = append(out, f.state)
		}
	}
	return out
}
