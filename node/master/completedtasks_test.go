package master

import (
	"slices"
	"testing"
	"testing/synctest"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// TestCompletedTasksAreInheritedFromPreviousLeader checks that completed tasks survive a failover, even if their agent
// failed too. A task that its agent reports again must be listed only once, even if the timestamps differ.
func TestCompletedTasksAreInheritedFromPreviousLeader(t *testing.T) {
	ended := func(id string, at float64) *mesos.Task {
		return &mesos.Task{Name: &id, TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: new("f")},
			State: mesos.TaskState_TASK_KILLED.Enum(), Statuses: []*mesos.TaskStatus{{State: mesos.TaskState_TASK_KILLED.Enum(), Timestamp: &at}}}
	}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.cfg.CompletedTasks = func() []*mesos.Task { return []*mesos.Task{ended("lost", 2), ended("known", 3)} }
		must(t, r.facts.Apply(&registry.Op{Op: &registry.Op_AdmitFramework{AdmitFramework: &registry.AdmitFramework{
			Framework: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("f")}, User: new("u"), Name: new("n"), FailoverTimeout: new(1e6)},
		}}}))
		r.lead(5)
		defer r.stop()
		a, fromAgent := r.agent()
		must(t, fromAgent.Receive(register()))
		if got := a.take(); len(got) == 0 || got[0].GetRegistered().GetHistory() == 0 {
			t.Fatalf("the agent received %v, want a registration reply that requests its task history", got)
		}
		must(t, fromAgent.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_History{History: &protocol.History{
			Tasks: []*mesos.Task{ended("new", 1), ended("known", 3.1)},
		}}}))
		synctest.Wait()
		var got []string
		for _, t := range r.view().CompletedTasks() {
			got = append(got, t.GetTaskId().GetValue())
		}
		if want := []string{"new", "lost", "known"}; !slices.Equal(got, want) {
			t.Errorf("completed tasks are %v, want %v", got, want)
		}
	})
}
