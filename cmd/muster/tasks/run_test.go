package tasks

import "testing"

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
