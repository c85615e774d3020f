package link

import (
	"slices"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

// viewOf builds a leader's view for tests. The agents listed in `received` are registered, and each has one running
// task named after the agent and one terminated task. The agents listed in `awaited` have not re-registered.
func viewOf(leader string, received, awaited []string) *view.View {
	v := view.New()
	v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Master_{Master: &protocol.ViewEvent_Master{Info: &mesos.MasterInfo{Id: &leader}}}})
	task := func(agent, id string, state mesos.TaskState) {
		v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Task{Task: &protocol.ViewEvent_TaskUpdated{Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: new("f")}, AgentId: &mesos.AgentID{Value: &agent}, State: state.Enum(),
		}}}})
	}
	for _, id := range received {
		v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Agent{Agent: &master.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}}}}})
		task(id, "of "+id, mesos.TaskState_TASK_RUNNING)
		task(id, "past of "+id, mesos.TaskState_TASK_FINISHED)
	}
	for _, id := range awaited {
		v.Apply(agentEvent(id))
	}
	return v
}

func TestAwaitedTasksComeFromPreviousLeadersView(t *testing.T) {
	var f previousView
	expect := func(when string, v *view.View, want ...string) {
		t.Helper()
		var got []string
		for _, task := range f.awaited(v) {
			got = append(got, task.GetTaskId().GetValue())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	first := viewOf("1", []string{"a", "b", "c"}, nil)
	expect("before", first)
	f.set(first)
	expect("for a reader that has just read", first)
	expect("at once", viewOf("2", nil, []string{"a", "b", "c"}), "of a", "of b", "of c")
	second := viewOf("2", []string{"a"}, []string{"b", "c"})
	expect("after one agent returns", second, "of b", "of c")
	f.set(second)
	expect("after a second leader is lost", viewOf("3", nil, []string{"a", "b", "c"}), "of a", "of b", "of c")
	expect("after all agents return", viewOf("3", []string{"a", "b", "c"}, nil))
	expect("later", viewOf("3", []string{"a"}, []string{"b"})) // cannot happen in practice
}
