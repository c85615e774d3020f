package tasks

import (
	"testing"

	"muster/offers/mesos"
)

func TestTaskListShowsStatusMessages(t *testing.T) {
	for _, c := range []struct {
		status     *mesos.TaskStatus
		state, why string
	}{
		{&mesos.TaskStatus{State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: new(true)}, "RUNNING", ""},
		{&mesos.TaskStatus{State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: new(false), Message: new("refused")}, "RUNNING, unhealthy", "refused"},
		{&mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum(), Healthy: new(false), Message: new("no image\n\tx:1")}, "FAILED", "no image x:1"},
		{&mesos.TaskStatus{State: mesos.TaskState_TASK_FINISHED.Enum(), Message: new("status 0")}, "FINISHED", ""},
	} {
		task := &mesos.Task{State: c.status.State, Statuses: []*mesos.TaskStatus{{State: mesos.TaskState_TASK_STARTING.Enum()}, c.status}}
		if state, why := taskState(task), statusMessage(task); state != c.state || why != c.why {
			t.Errorf("%v is %q, %q; want %q, %q", c.status, state, why, c.state, c.why)
		}
	}
	if state, why := taskState(&mesos.Task{State: mesos.TaskState_TASK_STAGING.Enum()}), statusMessage(&mesos.Task{}); state != "STAGING" || why != "" {
		t.Errorf("task without a status: got %q, %q, want STAGING and no reason", state, why)
	}
}

func TestEmptyLogShowsTaskState(t *testing.T) {
	task := &mesos.Task{State: mesos.TaskState_TASK_FAILED.Enum(), Statuses: []*mesos.TaskStatus{{Message: new("no image x:1")}}}
	if got, want := describeEmptyLog(task, "stdout"), "stdout is empty; the task is FAILED: no image x:1 (try --stderr)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	task = &mesos.Task{State: mesos.TaskState_TASK_STARTING.Enum()}
	if got, want := describeEmptyLog(task, "stderr"), "stderr is empty; the task is STARTING"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
