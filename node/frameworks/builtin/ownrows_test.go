package builtin

import (
	"testing"

	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

func TestAgentReportsOnlyItsOwnUsage(t *testing.T) {
	v, id := view.New(), &mesos.FrameworkID{Value: new("f")}
	v.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{Id: id}}))
	for _, name := range []string{"a", "b"} {
		task := &mesos.Task{FrameworkId: id, TaskId: &mesos.TaskID{Value: &name}, AgentId: &mesos.AgentID{Value: &name}}
		v.Apply(view.TaskEvent(task, nil, false))
	}
	got := ownRows(v, "a", []marathon.TaskUsage{{Task: "b"}, {Task: "a"}, {Task: "a"}, {Task: "unknown"}})
	if len(got) != 1 || got[0].Task != "a" {
		t.Errorf("got %+v, want one row of task a", got)
	}
}
