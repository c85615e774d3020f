package tasks

import (
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestRevocableTaskTakesNoOrdinaryResources(t *testing.T) {
	need, err := runOptions{cpus: 1.5, mem: 64, disk: 10, revocable: true}.taskResources()
	if want := "cpus{REV}:1.5; mem{REV}:64; disk{REV}:10"; err != nil || need.String() != want {
		t.Errorf("got %v, %v, want %s", need, err, want)
	}
}

func TestTasksAreNamedByTheirFirstWord(t *testing.T) {
	for word, want := range map[string]string{
		"/bin/sleep": "sleep", "cat /etc/resolv.conf": "cat", "for i in 1 2; do echo $i >/dev/null; done": "for", "": "task", "%%": "task",
	} {
		if got := taskName(word); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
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

func TestImageUserAppliesUnlessUserIsSet(t *testing.T) {
	for _, user := range []string{"", "root"} {
		c, err := runOptions{argv: []string{"true"}, user: user, owner: "root"}.command()
		if err != nil || (c.User != nil) != (user != "") || c.GetUser() != user {
			t.Errorf("user %q: %v, %v", user, c, err)
		}
	}
}

func TestRunUsesImageCommandByDefault(t *testing.T) {
	o := runOptions{image: "registry.example:5000/team/web:1.2@sha256:0"}
	c, err := o.command()
	if err != nil || c.Value != nil || len(c.GetArguments()) > 0 || c.GetShell() {
		t.Errorf("%v, %v", c, err)
	}
	if got := o.taskName(); got != "web" {
		t.Errorf("task name = %q, want web", got)
	}
}
