package cluster

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// occupy launches two tasks on each machine, and names them after the machine. The first task prints the machine's
// name, and the second runs a shell with a TTY.
func occupy(t *testing.T, f *e2e.Framework, all []*e2e.Machine) {
	t.Helper()
	for _, m := range all {
		o := f.TakeOffer(m.Name)
		speaks := e2e.ShellTask(o, "of-"+m.Name, "echo out of "+m.Name+"; echo error of "+m.Name+" >&2; exec sleep 1000")
		shell := e2e.ShellTask(o, "shell-"+m.Name, "exec sh")
		shell.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{
			Rows: proto.Uint32(10), Columns: proto.Uint32(20)}}}
		if err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(speaks, shell)); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range all {
		f.AwaitState(mesos.TaskState_TASK_RUNNING, "of-"+m.Name, "shell-"+m.Name)
	}
	// Release the remaining resources to other frameworks.
	if err := f.Session.Suppress(t.Context()); err != nil {
		t.Fatal(err)
	}
	for id := range f.OutstandingOffers() {
		if err := f.Session.Decline(t.Context(), 600, &mesos.OfferID{Value: &id}); err != nil {
			t.Fatal(err)
		}
	}
}

// With default settings, every command for tasks and agents works from any machine, even if the task runs on another
// machine.
func TestTaskCommandsWorkFromEveryNode_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn", "aachen")
	e2e.AwaitLeader(t, all)
	f := e2e.Subscribe(t, all[0].Node, client.Protobuf, nil)
	occupy(t, f, all)
	sandbox := func(of string) string { return "/frameworks/" + f.ID() + "/executors/of-" + of + "/runs/latest" }
	commands := []struct {
		name string
		do   func(from *e2e.Machine, of string) string
		want string // expected output; % is replaced by the target machine's name
	}{
		{"logs", func(m *e2e.Machine, of string) string { return m.RunWithInput("", "task", "logs", "of-"+of) }, "out of %\n"},
		{"logs --stderr", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "task", "logs", "--stderr", "of-"+of)
		}, "error of %\n"},
		{"exec", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "task", "exec", "of-"+of, "--", "cat", "stderr")
		}, "error of %\n"},
		{"exec -i", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("typed for "+of, "task", "exec", "-i", "of-"+of, "--", "sh", "-c", "cat stdout; cat")
		}, "out of %\ntyped for %"},
		{"containers", func(m *e2e.Machine, of string) string { return m.HTTPGet("/muster/v1/agents/" + of + "/containers") }, `"executor_id":"of-%"`},
		{"files", func(m *e2e.Machine, of string) string {
			return m.HTTPGet("/muster/v1/agents/" + of + "/files/download?path=" + sandbox(of) + "/stdout")
		}, "out of %\n"},
		{"usage", func(m *e2e.Machine, of string) string { return m.HTTPGet("/muster/v1/usage?node=" + of) }, `"node":"%"`},
		{"logs, by ID suffix", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "task", "logs", "--framework", f.ID(), "f-"+of)
		}, "out of %\n"},
		{"exec, by ID suffix", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "task", "exec", "f-"+of, "--", "cat", "stderr")
		}, "error of %\n"},
		{"top", func(m *e2e.Machine, of string) string { return m.RunWithInput("", "cluster", "top", "-o", "json") }, `"task_id": "of-%"`},
		{"images", func(m *e2e.Machine, of string) string { return m.RunWithInput("", "image", "cached", of, "-o", "json") }, `"node": "%"`},
		{"oversubscription", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "node", "oversubscription", of, "-o", "json")
		}, `"node": "%"`},
		{"resources", func(m *e2e.Machine, of string) string {
			return m.RunWithInput("", "node", "resources", of, "-o", "json")
		}, `"hostname": "%"`},
	}
	for _, c := range commands {
		for _, from := range all {
			for _, to := range all {
				want := strings.ReplaceAll(c.want, "%", to.Name)
				if got := c.do(from, to.Name); got != want && !(strings.HasPrefix(want, `"`) && strings.Contains(got, want)) {
					t.Errorf("%s, run on node %s against node %s, printed %q, want %q",
						c.name, from.Name, to.Name, got, want)
				}
			}
		}
	}
	// Query explain only once, because explain requests are rate-limited.
	if got := all[1].HTTPGet("/muster/v1/explain?framework=" + f.ID() + "&agent=aachen"); !strings.Contains(got, `"frameworks":[{`) {
		t.Errorf("explain: %s", got)
	}
	t.Run("streams", func(t *testing.T) {
		for i, from := range all {
			to := all[(i+1)%len(all)].Name
			followed := from.StartCLI("task", "logs", "-f", "of-"+to)
			e2e.Await(t, "the earlier output", func() bool { return strings.Contains(followed.Stdout.String(), "out of "+to) })
			from.RunWithInput("", "task", "exec", "of-"+to, "--", "sh", "-c", "echo more >>stdout")
			e2e.Await(t, "the new output", func() bool { return strings.Contains(followed.Stdout.String(), "more") })
			shell := from.RunInTerminal("task", "attach", "-it", "shell-"+to)
			shell.SendKeys("stty size; echo in $MESOS_TASK_ID.\n", "30 90\r\nin shell-"+to+".")
			shell.SendKeys("\x10\x11", "detached from shell-"+to)
			top := from.RunInTerminal("cluster", "top")
			top.AwaitScreen("of-" + to)
			top.SendKeys("m", "by mem")
			top.SendKeys("q", "\x1b[?1049l")
			if code := top.Wait(); code != 0 {
				t.Errorf("muster top on %s exited with %d", from.Name, code)
			}
		}
	})
	t.Run("run --follow", func(t *testing.T) {
		most := fmt.Sprint(0.6 * float64(runtime.NumCPU())) // with this many CPUs, only one task fits on a machine
		for _, from := range all {
			got := from.RunWithInput("", "run", "--follow", "-n", "3", "--cpus", most, "--mem", "32", "--shell", "--", "echo ran; exec sleep 0.1")
			if strings.Count(got, "ran\n") != 3 {
				t.Errorf("at %s: %q", from.Name, got)
			}
		}
	})
	t.Run("operator changes", func(t *testing.T) {
		for i, from := range all {
			to, other := all[(i+1)%len(all)].Name, all[(i+2)%len(all)]
			from.CLI("role", "reserve", to, "ops", "mem:32,disk:32")
			from.CLI("volume", "create", to, "ops", "data", "16")
			if got := other.RunWithInput("", "node", "resources", to); !strings.Contains(got, "data") {
				t.Errorf("a volume that %s created on %s is not listed on %s: %q", from.Name, to, other.Name, got)
			}
			from.CLI("volume", "destroy", to, "data")
			from.CLI("role", "unreserve", to, "ops", "mem:32,disk:32")
			from.CLI("node", "deactivate", to)
			if got := other.RunWithInput("", "node", "list", "-o", "wide"); !strings.Contains(got, "deactivated") {
				t.Errorf("node %s deactivated agent %s, but `muster node list` on %s does not show it: %q",
					from.Name, to, other.Name, got)
			}
			from.CLI("node", "reactivate", to)
			if got := from.RunWithInput("", "task", "stop", "--wait=false", "shell-"+to); got != "shell-"+to+" stopping\n" { // the shell is slow to exit
				t.Errorf("muster stop on %s for a task on %s printed %q, want \"stopping\"", from.Name, to, got)
			}
		}
		for _, m := range all {
			f.AwaitTerminal("shell-" + m.Name)
		}
	})
	t.Run("drain", func(t *testing.T) {
		drained := map[string]bool{}
		for i, from := range all {
			to := all[(i+1)%len(all)]
			drained[to.Name] = true
			got := from.RunWithInput("", "node", "drain", to.Name, "--wait")
			if want := "node " + to.Name + " on host " + to.Name + " at " + to.Address; !strings.Contains(got, " drained: "+want) {
				t.Errorf("muster drain %s on node %s printed %q, want %q", to.Name, from.Name, got, want)
			}
			f.AwaitTerminal("of-" + to.Name)
			for _, m := range all {
				if s := f.Status("of-" + m.Name); !drained[m.Name] && s.GetState() != mesos.TaskState_TASK_RUNNING {
					t.Errorf("after draining %s, the task on %s is %v, want TASK_RUNNING",
						to.Name, m.Name, s.GetState())
				}
			}
			from.CLI("node", "reactivate", to.Name)
		}
		if got := all[0].RunWithInput("", "node", "drain", "trier"); !strings.Contains(got, `none is called "trier"; there are:`) || !strings.Contains(got, "bonn at 198.18.0.2") {
			t.Errorf("draining an unknown node printed %q, want an error that lists the known nodes", got)
		}
	})
}

// When a machine dies, its exec sessions close with an error that gives the reason. All nodes immediately list the
// machine and its tasks as waiting to re-register. This also holds if the machine was the leader.
func TestMachineFailureIsReported_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn", "aachen")
	dies := e2e.AwaitLeader(t, all)
	rest := e2e.AllBut(all, dies)
	f := e2e.Subscribe(t, rest[0].Node, client.Protobuf, nil)
	occupy(t, f, all)
	e2e.Await(t, "a quorum that tolerates one failure", func() bool {
		m, err := rest[0].Node.Members(t.Context())
		return err == nil && len(m.Voters()) == 3
	})
	most := fmt.Sprint(0.6 * float64(runtime.NumCPU())) // with this many CPUs, only one task fits on a machine
	rest[0].CLI("run", "-n", "3", "--name", "past", "--cpus", most, "--mem", "32", "--", "sleep", "0.1")
	ended := func(when string) {
		t.Helper()
		for _, m := range rest {
			if got := m.RunWithInput("", "task", "list", "--all"); strings.Count(got, "past-") != 3 || strings.Count(got, "FINISHED") != 3 {
				t.Errorf("%s %s does not list the 3 completed tasks:\n%s", when, m.Name, got)
			}
			if got := m.RunWithInput("", "framework", "list", "--all"); !strings.Contains(got, "past@") {
				t.Errorf("%s %s does not list the completed framework:\n%s", when, m.Name, got)
			}
		}
	}
	session := rest[0].StartCLI("task", "exec", "of-"+dies.Name, "--", "sh", "-c", "echo begun; exec sleep 1000")
	e2e.Await(t, "the exec command to start", func() bool { return session.Stdout.String() == "begun\n" })
	dies.Node.Kill()
	if code := session.Wait(); code == 0 || !strings.Contains(session.Stderr.String(), "node "+dies.Name) {
		t.Errorf("muster exec on a crashed machine exited with %d, want an error that names the node: %s",
			code, session.Stderr.String())
	}
	next := e2e.AwaitLeader(t, rest)
	ended("after the leader's death")
	for _, m := range rest {
		for what, want := range map[string]string{"status": "not re-registered", "node list -o wide": "not re-registered", "task list": "of-" + dies.Name} {
			if got := m.RunWithInput("", strings.Fields(what)...); !strings.Contains(got, want) {
				t.Errorf("%s on %s does not print %q:\n%s", what, m.Name, want, got)
			}
		}
	}
	for name, want := range map[string]float64{"master/slaves_awaited": 1, "master/tasks_awaited": 2} {
		if got, err := next.Node.Metric(t.Context(), name); err != nil || got != want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if got := rest[0].RunWithInput("", "task", "logs", "of-"+dies.Name); !strings.Contains(got, "node "+dies.Name+" ") {
		t.Errorf("logs of a task on a lost machine: unexpected output %q", got)
	}
	dies.Start()
	e2e.AwaitLeader(t, all)
	e2e.Await(t, "all agents to re-register", func() bool {
		n, err := next.Node.Metric(t.Context(), "master/tasks_awaited")
		return err == nil && n == 0
	})
	if got := rest[0].RunWithInput("", "task", "logs", "of-"+dies.Name); got != "out of "+dies.Name+"\n" {
		t.Errorf("logs after the machine returned: unexpected output %q", got)
	}
	ended("after its return")
	// Unlike a crash, a partition does not close the machine's connections, so the session has to time out.
	session = rest[0].StartCLI("task", "exec", "of-"+dies.Name, "--", "sh", "-c", "echo begun; exec sleep 1000")
	e2e.Await(t, "the exec command to start", func() bool { return session.Stdout.String() == "begun\n" })
	dies.PartitionFrom(netip.MustParseAddr(rest[0].Address), netip.MustParseAddr(rest[1].Address))
	if code := session.Wait(); code == 0 || !strings.Contains(session.Stderr.String(), "node "+dies.Name+" has been unresponsive since") {
		t.Errorf("muster exec on an unresponsive machine exited with %d, want an error that says so: %s",
			code, session.Stderr.String())
	}
}

// An agent enforces the same credentials and ACLs for requests that are forwarded by another node.
func TestForwardedAgentRequestsNeedCredentials(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ann a\nbob b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("MUSTER_PRINCIPAL", "ann")
	t.Setenv("MUSTER_SECRET", "a")
	all := e2e.StartUnsecuredMachines(t, []string{"--secrets", secrets, "--acls", `{
		"launch_nested_container_sessions_under_parent_with_user": [{"principals": {"values": ["ann", "bob"]}, "users": {"values": ["root"]}}, {"principals": {"type": "NONE"}, "users": {"type": "ANY"}}],
		"set_log_level": [{"principals": {"values": ["ann"]}, "level": {"type": "ANY"}}, {"principals": {"type": "ANY"}, "level": {"type": "NONE"}}]}`}, "koeln", "bonn")
	e2e.Await(t, "both agents to be active", func() bool {
		return strings.Count(all[0].RunWithInput("", "node", "list", "-o", "json"), `"active": true`) == 2
	})
	f := e2e.Subscribe(t, all[0].Node, client.Protobuf, nil)
	occupy(t, f, all)
	louder := func(m *e2e.Machine, of string) string {
		c, err := m.Node.Client(client.Config{Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")})
		if err != nil {
			t.Fatal(err)
		}
		call := map[string]any{"type": "SET_LOGGING_LEVEL", "set_logging_level": map[string]any{"level": 0, "duration": map[string]int{"nanoseconds": 1}}}
		if err := c.AgentOf(of).SendJSON(t.Context(), http.MethodPost, "/api/v1", call, nil); err != nil {
			return err.Error()
		}
		return "done"
	}
	for _, who := range []struct{ principal, secret, logs, exec, louder string }{
		{"ann", "a", "out of %\n", "out of %\n", "done"},
		{"bob", "b", "out of %\n", "out of %\n", "403 Forbidden"},
		{"bob", "a", "401 Unauthorized", "401 Unauthorized", "401 Unauthorized"},
		{"", "", "401 Unauthorized", "401 Unauthorized", "401 Unauthorized"},
	} {
		t.Setenv("MUSTER_PRINCIPAL", who.principal)
		t.Setenv("MUSTER_SECRET", who.secret)
		for _, from := range all {
			for _, to := range all {
				for what, c := range map[string]struct{ got, want string }{
					"logs": {from.RunWithInput("", "task", "logs", "of-"+to.Name), who.logs}, "exec": {from.RunWithInput("", "task", "exec", "of-"+to.Name, "--", "cat", "stdout"), who.exec},
					"log level": {louder(from, to.Name), who.louder},
				} {
					if want := strings.ReplaceAll(c.want, "%", to.Name); !strings.Contains(c.got, want) {
						t.Errorf("%s, run on node %s against node %s as %q, printed %q, want %q",
							what, from.Name, to.Name, who.principal, c.got, want)
					}
				}
			}
		}
	}
	t.Setenv("MUSTER_PRINCIPAL", "ann")
	t.Setenv("MUSTER_SECRET", "a")
}
