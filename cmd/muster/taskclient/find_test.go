package taskclient

import (
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestTasksAreFoundByUniqueIDSuffix(t *testing.T) {
	task := func(framework, id string) *mesos.Task {
		return &mesos.Task{FrameworkId: &mesos.FrameworkID{Value: &framework}, TaskId: &mesos.TaskID{Value: &id}}
	}
	list := []*mesos.Task{task("F1", "web.abc1"), task("F1", "web.def1"), task("F2", "db.def1"),
		task("F3", "api.instance-0a1b2c3d-77._app.2"), task("F4", "backup_20260102.9f8e7d6c-55"), task("F1", "web.abc1")}
	for _, c := range []struct{ framework, text, want, refused string }{
		{"", "c1", "web.abc1", ""}, {"F2", "def1", "db.def1", ""},
		{"", "def1", "", "the IDs of 2 tasks match \"def1\"; use a longer part of one:\n  web.def1 () of framework F1\n  db.def1 () of framework F2"},
		{"", "0a1b2c3d", "api.instance-0a1b2c3d-77._app.2", ""}, {"", "9f8e7d6c", "backup_20260102.9f8e7d6c-55", ""},
		{"", "…abc1", "web.abc1", ""}, {"", "db…f1", "db.def1", ""}, {"", "0a1b", "", "no task"}, {"", "…", "", "no task"},
		{"", "web", "", "no task"}, {"", "", "", "no task"}, {"F2", "c1", "", "no task"},
	} {
		got, err := pickByAbbreviation(list, c.framework, c.text)
		if c.refused == "" && (err != nil || got.GetTaskId().GetValue() != c.want) || c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("%s %q: %v, %v", c.framework, c.text, got, err)
		}
	}
	many := make([]*mesos.Task, maxChoices+3)
	if text := formatChoices(many, nil); strings.Count(text, "\n") != maxChoices+1 || !strings.Contains(text, "and 3 more") {
		t.Error(text)
	}
}

func TestServiceIDSelectsItsTask(t *testing.T) {
	const task = "shop_db.instance-3cd6a424-bf91-4d81-8126-dc828e60abb6._app.1"
	for text, want := range map[string]bool{"shop/db": true, "/shop/db": true, "shop": false, "db": false, "/": false} {
		if got := Abbreviates(text, task); got != want {
			t.Errorf("abbreviates(%q) = %v, want %v", text, got, want)
		}
	}
}

func TestServiceIDWinsOverTheEndOfAnID(t *testing.T) {
	const own, other = "db.instance-3cd6a424-bf91-4d81-8126-dc828e60abb6.postgres.1", "wget.c71b26db"
	task := func(id string, state mesos.TaskState) *mesos.Task {
		return &mesos.Task{TaskId: &mesos.TaskID{Value: &id}, State: &state}
	}
	for _, state := range []mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FAILED} {
		all := &master.Response_GetTasks{Tasks: []*mesos.Task{task(other, mesos.TaskState_TASK_RUNNING), task(own, state)}}
		for text, want := range map[string]string{"db": own, "6db": other} {
			if got, err := pickNamed(all, "", text); got.GetTaskId().GetValue() != want {
				t.Errorf("%q next to a task in %s: got %v, %v, want %s", text, state, got, err, want)
			}
		}
	}
}

func TestTasksAreFoundByIDOrUniqueName(t *testing.T) {
	task := func(framework, id, name string) *mesos.Task {
		return &mesos.Task{FrameworkId: &mesos.FrameworkID{Value: &framework}, TaskId: &mesos.TaskID{Value: &id}, Name: &name}
	}
	tasks := &master.Response_GetTasks{
		Tasks:          []*mesos.Task{task("F1", "web.1", "web"), task("F1", "db.1", "db"), task("F2", "db.2", "db"), task("F1", "same", "x"), task("F2", "same", "y")},
		CompletedTasks: []*mesos.Task{task("F1", "web.0", "web"), task("F1", "old", "cron")},
	}
	for _, c := range []struct{ framework, text, want, refused string }{
		{"", "web.1", "web.1", ""}, {"", "web", "web.1", ""}, {"", "web.0", "web.0", ""}, {"", "cron", "old", ""}, {"F2", "db", "db.2", ""}, {"F2", "same", "same", ""},
		{"", "db", "", "2 tasks are named"}, {"", "same", "", "2 frameworks have"}, {"", "nobody", "", "no task"}, {"F2", "web", "", "no task"},
	} {
		got, err := pickTask(tasks, c.framework, c.text)
		if c.refused == "" && (err != nil || got.GetTaskId().GetValue() != c.want) || c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("%s %q: %v, %v", c.framework, c.text, got, err)
		}
	}
}
