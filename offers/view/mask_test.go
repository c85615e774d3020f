package view

import (
	"fmt"
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestMaskedHidesVariablesWithoutChangingTheView(t *testing.T) {
	command := &mesos.CommandInfo{Environment: &mesos.Environment{
		Variables: []*mesos.Environment_Variable{{Name: new("PASSWORD"), Value: new("hush")}},
	}}
	v := New()
	v.Apply(FrameworkEvent(fact("plain")))
	v.Apply(TaskEvent(task("plain", "t", mesos.TaskState_TASK_RUNNING), nil, false))
	if v.Masked() != v {
		t.Error("a view with nothing to hide was copied")
	}

	for _, framework := range []string{"active", "removed"} {
		v.Apply(FrameworkEvent(fact(framework)))
		for _, id := range []string{"running", "unreachable", "completed"} {
			one := task(framework, id, mesos.TaskState_TASK_RUNNING)
			one.HealthCheck = &mesos.HealthCheck{Command: command}
			v.Apply(TaskEvent(one, nil, id == "unreachable"))
		}
		v.Apply(TaskRemovedEvent(framework, "completed", true))
	}
	v.Apply(FrameworkRemovedEvent("removed"))
	e := executor("active", "agent", "e")
	e.ExecutorInfo.Command = command
	v.Apply(ExecutorEvent(e))

	describe := func(v *View) string {
		return fmt.Sprint(v.Tasks(), v.UnreachableTasks(), v.CompletedTasks(), v.Executors())
	}
	before := describe(v)
	if got, want := describe(v.Masked()), strings.ReplaceAll(before, "hush", "REDACTED"); got != want || got == before {
		t.Errorf("got %s, want %s", got, want)
	}
	if after := describe(v); after != before {
		t.Errorf("the view changed to %s", after)
	}
}
