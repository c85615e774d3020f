package containers

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// TestTerminals tests interactive sessions, both with a shell started inside a task and with a task that has a TTY.
func TestTerminals(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	d := c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	o := f.TakeOffer(d.IP)
	plain := e2e.ShellTask(o, "plain", "exec sleep 1000")
	shell := e2e.ShellTask(o, "shell", "exec sh")
	shell.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{
		Rows: proto.Uint32(10), Columns: proto.Uint32(20)}}}
	if err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(plain, shell)); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "plain", "shell")
	api := []string{"--api", c.OtherNode(d).API()}
	in := func(args ...string) *e2e.Terminal { return e2e.RunInTerminal(t, 30, 90, append(args, api...)...) }

	t.Run("exec", func(t *testing.T) {
		p := e2e.RunInTerminal(t, 30, 90, append(append([]string{"task", "exec"}, api...), "-it", "plain", "--", "sh")...)
		p.SendKeys("stty size; echo on $TERM.\n", "30 90\r\non vt102.")
		p.Resize(41, 77)
		// Keys may reach the shell before the resize signal does, so poll the terminal size.
		p.SendKeys("until stty size | grep -q '41 77'; do sleep .05; done; echo re''sized\n", "resized")
		p.SendKeys("sleep 4322; echo after\n", "sleep 4322")
		e2e.Await(t, "the command to start before Ctrl-C is sent", func() bool { return running("4322") })
		p.SendKeys("\x03", "^C")
		e2e.Await(t, "the interrupted command to exit", func() bool { return !running("4322") })
		p.SendKeys("exit 7\n", "exit 7")
		if code := p.Wait(); code != 7 {
			t.Errorf("got exit code %d, want 7; screen: %q", code, p.Screen())
		}
	})
	t.Run("a client that vanishes", func(t *testing.T) {
		p := e2e.RunInTerminal(t, 30, 90, append(append([]string{"task", "exec"}, api...), "-it", "plain", "--", "sh", "-c", "sleep 4323 & exec sleep 4324")...)
		e2e.Await(t, "the command's child processes to start", func() bool { return running("4323") && running("4324") })
		if err := p.Cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		e2e.Await(t, "the command's child processes to exit", func() bool { return !running("4323") && !running("4324") })
	})
	t.Run("attach", func(t *testing.T) {
		p := in("task", "attach", "-it", "shell")
		p.SendKeys("stty size\n", "30 90")
		if other := in("task", "attach", "-it", "shell"); other.Wait() == 0 || !strings.Contains(other.Screen(), "input is taken") {
			t.Errorf("a second writer was not rejected: %s", other.Screen())
		}
		watches := e2e.StartCLI(t, append([]string{"task", "attach", "shell"}, api...)...)
		e2e.Await(t, "the typed input to reach another client", func() bool {
			p.SendKeys("echo bo''th\n", "both")
			return strings.Contains(watches.Stdout.String(), "both")
		})
		p.SendKeys("kept=1$kept; echo kept is $kept.\n", "kept is 1.")
		p.SendKeys("\x10\x11", "detached from shell")
		if code := p.Wait(); code != 0 {
			t.Errorf("got exit code %d, want 0; screen: %q", code, p.Screen())
		}
		p = in("task", "attach", "-it", "shell")
		p.SendKeys("kept=1$kept; echo kept is $kept.\n", "kept is 11.")
		p.SendKeys("exit 5\n", "exit 5")
		if code := p.Wait(); code != 5 {
			t.Errorf("got exit code %d, want 5; screen: %q", code, p.Screen())
		}
		if code := watches.Wait(); code != 5 {
			t.Errorf("the read-only session exited with %d, want 5: %s", code, watches.Stderr.String())
		}
	})
	t.Run("attach is refused", func(t *testing.T) {
		for _, bad := range []struct {
			args []string
			says string
		}{
			{[]string{"task", "attach", "plain"}, "to follow its output"},
			{[]string{"task", "attach", "nobody"}, `no task "nobody" is known`},
			{[]string{"task", "attach", "-t", "plain"}, "-t requires -i"},
			{[]string{"task", "attach", "--detach-keys", "meta-x", "-it", "plain"}, "detach-keys"},
		} {
			if _, err := e2e.TryCLI(append(bad.args, api...)...); err == nil || !strings.Contains(err.Error(), bad.says) {
				t.Errorf("%v: %v", bad.args, err)
			}
		}
	})
}
