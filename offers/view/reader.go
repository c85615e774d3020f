package view

import (
	"math"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// Visibility decides which frameworks, tasks and executors a client is authorized to see.
type Visibility interface {
	Framework(*mesos.FrameworkInfo) bool
	Task(*mesos.FrameworkInfo, *mesos.Task) bool
	Executor(*mesos.FrameworkInfo, *mesos.ExecutorInfo) bool
}

// Filter returns a read-only copy of the view that contains only the objects that r may see. If a framework is hidden,
// all objects that belong to the framework are hidden too. Filter does not modify v.
func (v *View) Filter(r Visibility) *View {
	out := *v
	out.owner = new(owner)
	out.frameworks, out.completed = table[string, *framework]{}, frameworkHistory{}
	for _, f := range v.frameworks.values() {
		if f = f.seenBy(r, out.owner); f != nil {
			out.frameworks.set(out.owner, f.id, f)
		}
	}
	for _, f := range v.completed.values() {
		if f = f.seenBy(r, out.owner); f != nil {
			out.completed.add(out.owner, f, math.MaxInt)
		}
	}
	hidden := func(id *mesos.FrameworkID) bool { return id != nil && out.find(id.GetValue()) == nil }
	filterTable(&out.offers, v.offers, out.owner, func(o *mesos.Offer) bool { return !hidden(o.GetFrameworkId()) })
	filterTable(&out.inverse, v.inverse, out.owner, func(o *mesos.InverseOffer) bool { return !hidden(o.GetFrameworkId()) })
	filterTable(&out.operations, v.operations, out.owner, func(o *mesos.Operation) bool { return !hidden(o.GetFrameworkId()) })
	filterTable(&out.executors, v.executors, out.owner, func(e *master.Response_GetExecutors_Executor) bool {
		f := out.find(e.GetExecutorInfo().GetFrameworkId().GetValue())
		return f != nil && r.Executor(f.state.GetFrameworkInfo(), e.GetExecutorInfo())
	})
	return &out
}

func (f *framework) seenBy(r Visibility, o *owner) *framework {
	info := f.state.GetFrameworkInfo()
	if !r.Framework(info) {
		return nil
	}
	sees := func(t *mesos.Task) bool { return r.Task(info, t) }
	out := &framework{id: f.id, state: f.state, owner: o}
	filterTable(&out.tasks, f.tasks, o, sees)
	filterTable(&out.unreachable, f.unreachable, o, sees)
	filterTable(&out.completed.table, f.completed.table, o, sees)
	return out
}

// WithoutCompletedTasks returns a read-only copy of the view for a reader that keeps it for long. The completed tasks
// are most of a view's memory, and v would keep them alive after the current view has evicted them.
func (v *View) WithoutCompletedTasks() *View {
	out := *v
	out.owner = new(owner)
	out.frameworks, out.completed = table[string, *framework]{}, frameworkHistory{}
	strip := func(f framework) *framework {
		f.completed = history[*mesos.Task]{}
		return &f
	}
	for _, f := range v.frameworks.values() {
		out.frameworks.set(out.owner, f.id, strip(*f))
	}
	for _, f := range v.completed.values() {
		out.completed.add(out.owner, strip(*f), math.MaxInt)
	}
	return &out
}

// filterTable copies the entries that match a predicate from one table to another.
func filterTable[V any](to *table[string, V], from table[string, V], o *owner, wanted func(V) bool) {
	*to = table[string, V]{}
	for _, r := range from.runs {
		for i, v := range r.values {
			if wanted(v) {
				to.set(o, r.keys[i], v)
			}
		}
	}
}
