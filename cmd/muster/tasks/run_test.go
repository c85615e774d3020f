package tasks

import (
	"testing"

	"muster/offers/extension/tasklabel"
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

func TestTaskNamesOmitAssignments(t *testing.T) {
	for want, commands := range map[string][][]string{
		"sleep": {
			{"PGPASSWORD=hunter2 sleep 9"},
			{"PGPASSWORD=a/hunter2", "B=", "/bin/sleep", "9"},
			{`A='x hunter2' B="x \" hunter2" C=x\ hunter2 sleep 9`},
			{"A=hunter2; B=$C && sleep 9"},
		},
		"task": {
			{"A=hunter2"},
			{"A=$(echo hunter2) sleep 9"},
			{`A="$(echo "x hunter2")" sleep 9`},
			{"(A=hunter2 sleep 9)"},
		},
	} {
		for _, argv := range commands {
			if got := (runOptions{shell: true, argv: argv}).taskName(); got != want {
				t.Errorf("%q: got %q, want %q", argv, got, want)
			}
		}
	}
	if got := (runOptions{argv: []string{"A=hunter2", "sleep"}}).taskName(); got != "task" {
		t.Errorf("without a shell: got %q, want task", got)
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

func TestCPUClassReachesTasksAndServices(t *testing.T) {
	o := runOptions{argv: []string{"true"}, cpuClass: "batch"}
	if err := o.checkCPUClass(); err != nil || !tasklabel.IsBatch(o.taskLabels()) {
		t.Errorf("got the labels %v and the error %v", o.taskLabels(), err)
	}
	if service, err := o.serviceDefinition(serviceNetwork{name: hostNetwork}, nil); err != nil || service["cpuClass"] != "batch" {
		t.Errorf("got the service %v and the error %v", service, err)
	}
}

func TestInvalidCPUClassIsRejected(t *testing.T) {
	for _, o := range []runOptions{{cpuClass: "idle"}, {cpuClass: "batch", revocable: true}} {
		if o.checkCPUClass() == nil {
			t.Errorf("--cpu-class %s --revocable=%t was accepted", o.cpuClass, o.revocable)
		}
	}
}
