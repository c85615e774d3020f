package view

import (
	"muster/offers/acl/mask"
	"muster/offers/mesos/master"
)

// Masked returns a read-only view whose tasks and executors are masked. It shares everything else with v, and is v
// itself if there is nothing to hide.
func (v *View) Masked() *View {
	out := *v
	o := new(owner)
	out.owner = o

	maskFramework := func(f *framework) *framework {
		c := *f
		c.owner = o
		replaced := replaceValues(&c.tasks, o, mask.Task) + replaceValues(&c.unreachable, o, mask.Task) +
			replaceValues(&c.completed.table, o, mask.Task)
		if replaced == 0 {
			return f
		}
		return &c
	}
	replaced := replaceValues(&out.frameworks, o, maskFramework) +
		replaceValues(&out.completed.table, o, maskFramework) + replaceValues(&out.executors, o, maskExecutor)
	if replaced == 0 {
		return v
	}
	return &out
}

func maskExecutor(e *master.Response_GetExecutors_Executor) *master.Response_GetExecutors_Executor {
	info := mask.Executor(e.GetExecutorInfo())
	if info == e.GetExecutorInfo() {
		return e
	}
	return &master.Response_GetExecutors_Executor{ExecutorInfo: info, AgentId: e.GetAgentId()}
}

// replaceValues replaces each value of a table with the result of replace, and returns how many have changed.
func replaceValues[V comparable](t *table[string, V], o *owner, replace func(V) V) (changed int) {
	for i, r := range t.runs {
		for j, old := range r.values {
			if next := replace(old); next != old {
				t.ownValues(o, i).values[j] = next
				changed++
			}
		}
	}
	return changed
}
