package taskclient

import (
	"slices"

	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// A task on a lost node appears to run alongside its replacement. The name of their service selects the replacement.

// haveOneIndex reports whether all tasks have the same instance index in the same service.
func haveOneIndex(tasks []*mesos.Task) bool {
	type slot struct{ framework, service, index string }
	slots := map[slot]bool{}
	for _, t := range tasks {
		s := slot{
			framework: t.GetFrameworkId().GetValue(),
			service:   placement.ServiceOf(t.GetTaskId().GetValue()),
			index:     tasklabel.Value(t.GetLabels(), tasklabel.Instance),
		}
		if s.service == "" || s.index == "" {
			return false
		}
		slots[s] = true
	}
	return len(slots) == 1
}

func onActiveAgents(tasks []*mesos.Task, agents *master.Response_GetAgents) []*mesos.Task {
	active := map[string]bool{}
	for _, a := range agents.GetAgents() {
		active[a.GetAgentInfo().GetId().GetValue()] = a.GetActive()
	}
	return slices.DeleteFunc(slices.Clone(tasks), func(t *mesos.Task) bool { return !active[t.GetAgentId().GetValue()] })
}
