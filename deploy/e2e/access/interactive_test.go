package access

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestDeployerRunsInteractivelyAndCopiesFiles_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartClusterWith(t, e2e.ComposeConfig(e2e.Binary))
	admin := teamMember{t, c.AdminToken}
	admin.must("image", "push", e2e.ComposeImage(t))
	admin.must("group", "set", "/shop", "--cpus", "1", "--mem", "512", "--allow", "no-image")
	ann := teamMember{t, admin.must("user", "add", "ann", "--role", "deployer", "--group", "/shop")}
	bob := teamMember{t, admin.must("user", "add", "bob", "--role", "deployer", "--group", "/bank")}

	for _, flags := range []string{"--name with-image --image box", "--name without-image --user nobody"} {
		name := strings.Fields(flags)[1]
		t.Setenv("MUSTER_TOKEN", ann.token)
		shell := e2e.RunInTerminal(t, 30, 90, strings.Fields("run -it --network muster -e A=b "+flags+" sh")...)
		shell.AwaitScreen("RUNNING")
		shell.SendKeys("test -t 0 && echo A is $A | tee $MESOS_SANDBOX/out; echo do''ne\n", "A is b\r\ndone")

		local := filepath.Join(t.TempDir(), "copy")
		sandbox := name + ":/mnt/mesos/sandbox/"
		bob.mustFail("no task", "task", "cp", sandbox+"out", local)
		ann.mustFail("no such file", "task", "cp", sandbox+"missing", local)
		ann.must("task", "cp", sandbox+"out", local)
		if text, err := os.ReadFile(local); err != nil || string(text) != "A is b\n" {
			t.Errorf("%s: downloaded %q, %v", name, text, err)
		}
		ann.must("task", "cp", local, sandbox+"in")
		shell.SendKeys("echo got $(cat $MESOS_SANDBOX/in); exit 7\n", "got A is b")
		if code := shell.Wait(); code != 7 {
			t.Errorf("%s: got the exit code %d, want 7; screen: %q", name, code, shell.Screen())
		}
		e2e.Await(t, "the task to be removed", func() bool { return !strings.Contains(ann.must("task", "list"), name) })
	}

	run := strings.Fields("run -i --network muster --image box")
	filter := exec.Command(e2e.Binary, append(run, "cat")...)
	filter.Stdin = strings.NewReader("one\x00two")
	if out, err := filter.Output(); err != nil || string(out) != "one\x00two" {
		t.Errorf("cat printed %q, %v", out, err)
	}
	ann.mustFail("no-such-program", append(run, "no-such-program")...)

	out, err := exec.Command(e2e.Binary, append(run, "sh", "-c", "kill -9 $$")...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "raise --mem") || strings.Contains(string(out), "FINISHED") {
		t.Errorf("a killed command printed %q, %v", out, err)
	}
}
