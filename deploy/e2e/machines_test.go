package e2e

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// machine is a simulated host that is set up like a user's machine. It has its own hostname, its own /var/lib/muster
// and the default settings. With these settings, the cluster API and the agent API listen on 127.0.0.1.
type machine struct {
	*host
	address string
	daemon  *daemon // handle for connecting test frameworks
	program string  // absolute path of the muster binary that the machine has installed
}

// machines creates a cluster by following the README. args are extra daemon arguments.
func machines(t *testing.T, args []string, names ...string) (all []*machine) {
	t.Helper()
	dir := t.TempDir()
	wan(t)
	for i, name := range names {
		all = append(all, newMachine(t, dir, name, fmt.Sprintf("198.18.0.%d", i+1)))
	}
	foundCluster(t, all, args...)
	return all
}

// foundCluster initializes a cluster on the first machine and joins the others to it.
func foundCluster(t *testing.T, all []*machine, args ...string) {
	t.Helper()
	var token string
	for i, m := range all {
		if i == 0 {
			var founded struct{ Token string }
			parse(t, m.runLocal("init", "-o", "json"), &founded)
			token = founded.Token
		} else {
			m.runLocal("join", token)
		}
		m.begin(args...)
	}
}

// newMachine creates a machine on which muster has never run, and connects it to the bridge that simulates the
// internet.
func newMachine(t *testing.T, dir, name, address string) *machine {
	t.Helper()
	m := unplugged(t, dir, name, address)
	m.plug("eth0", m.address+"/24", "", nil, "wan")
	return m
}

func unplugged(t *testing.T, dir, name, address string) *machine {
	t.Helper()
	m := &machine{host: newHost(t, dir, name), address: address, program: built(t)}
	m.daemon = &daemon{Daemon: &cluster.Daemon{Name: name, IP: "127.0.0.1", Host: m.Host}, t: t}
	if err := os.Mkdir(m.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return m
}

// runLocal runs a muster command with the machine's files. The command must succeed.
func (m *machine) runLocal(args ...string) []byte {
	m.t.Helper()
	out, err := m.tryLocal(args...)
	if err != nil {
		m.t.Fatalf("%s: muster %v: %v", m.name, args, err)
	}
	return out
}

// tryLocal is like runLocal for commands that may fail. The error includes the command's standard error.
func (m *machine) tryLocal(args ...string) (out []byte, err error) {
	err = m.Do(func() (err error) {
		out, err = m.Command(m.dir, m.program, args...).Output()
		return err
	})
	if err != nil {
		err = fmt.Errorf("%w: %s", err, errorText(err))
	}
	return out, err
}

func errorText(err error) string {
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(e.Stderr)
	}
	return ""
}

func built(t *testing.T) string {
	t.Helper()
	path, err := filepath.Abs(binary)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// begin starts the daemon. Test cleanup stops the daemon, its tasks and its network processes.
func (m *machine) begin(args ...string) {
	m.t.Helper()
	m.startDaemon(args...)
	m.t.Cleanup(m.purge)
}

// startDaemon is like begin, but does not register a test cleanup. Use it to start the daemon again.
func (m *machine) startDaemon(args ...string) {
	m.t.Helper()
	log, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	m.cmd = m.Command(m.dir, m.program, append([]string{"daemon"}, args...)...)
	m.cmd.Stdout, m.cmd.Stderr = log, log
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := m.Do(m.cmd.Start); err != nil {
		m.t.Fatal(err)
	}
}

// stopDaemon sends SIGTERM to the daemon, if it runs, and waits for it to exit.
func (m *machine) stopDaemon() {
	if m.cmd != nil {
		_ = m.cmd.Process.Signal(syscall.SIGTERM)
		_ = m.cmd.Wait()
		m.cmd = nil
	}
}

// purge stops the daemon and everything that it has started.
func (m *machine) purge() {
	m.stopDaemon()
	if m.t.Failed() {
		m.t.Logf("log of %s:\n%s", m.name, m.tail())
	}
	m.runLocal("purge")
}

// runInTerminal runs muster in a terminal on the machine.
func (m *machine) runInTerminal(args ...string) (p *typist) {
	m.t.Helper()
	if err := m.Do(func() error { p = runInTerminal(m.t, 30, 90, args...); return nil }); err != nil {
		m.t.Fatal(err)
	}
	return p
}

// startCommand starts a muster command in the background on the machine.
func (m *machine) startCommand(args ...string) (p *program) {
	m.t.Helper()
	if err := m.Do(func() error { p = begin(m.t, args...); return nil }); err != nil {
		m.t.Fatal(err)
	}
	return p
}

// settle waits until all machines agree on a leader and all agents are registered with it.
func settle(t *testing.T, all []*machine) (leader *machine) {
	t.Helper()
	await(t, "the machines to settle", func() bool {
		for _, m := range all {
			members, err := m.daemon.Members(t.Context())
			at := slices.IndexFunc(all, func(m *machine) bool { return m.name == members.LeaderName() })
			if err != nil || at < 0 || leader != nil && leader != all[at] {
				leader = nil
				return false
			}
			leader = all[at]
		}
		n, err := leader.daemon.Metric(t.Context(), "master/slaves_active")
		return err == nil && int(n) == len(all)
	})
	return leader
}

// runWithInput runs a muster command on the machine with the given stdin, and returns its output or its error text.
func (m *machine) runWithInput(stdin string, args ...string) string {
	m.t.Helper()
	c := exec.Command(binary, args...)
	c.Stdin = strings.NewReader(stdin)
	var out []byte
	err := m.Do(func() (err error) {
		out, err = c.Output()
		return err
	})
	return string(out) + errorText(err)
}

// httpGet fetches path from the machine's API.
func (m *machine) httpGet(path string) string {
	m.t.Helper()
	c, err := m.daemon.Client(client.Config{Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")})
	if err != nil {
		m.t.Fatal(err)
	}
	defer c.Close()
	body, err := c.Download(m.t.Context(), path)
	if err != nil {
		return err.Error()
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// occupy launches two tasks on each machine, and names them after the machine. The first task prints the machine's
// name, and the second runs a shell with a TTY.
func occupy(t *testing.T, f *framework, all []*machine) {
	t.Helper()
	for _, m := range all {
		o := f.offer(m.name)
		speaks := task(o, "of-"+m.name, "echo out of "+m.name+"; echo error of "+m.name+" >&2; exec sleep 1000")
		shell := task(o, "shell-"+m.name, "exec sh")
		shell.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{
			Rows: proto.Uint32(10), Columns: proto.Uint32(20)}}}
		if err := f.session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(speaks, shell)); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range all {
		f.in(mesos.TaskState_TASK_RUNNING, "of-"+m.name, "shell-"+m.name)
	}
	// Release the remaining resources to other frameworks.
	if err := f.session.Suppress(t.Context()); err != nil {
		t.Fatal(err)
	}
	for id := range f.outstanding() {
		if err := f.session.Decline(t.Context(), 600, &mesos.OfferID{Value: &id}); err != nil {
			t.Fatal(err)
		}
	}
}

// outstanding returns the offers that have not been used.
func (f *framework) outstanding() map[string]*mesos.Offer {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.offers)
}

// With default settings, every command for tasks and agents works from any machine, even if the task runs on another
// machine.
func TestTaskCommandsWorkFromEveryNode_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn", "aachen")
	settle(t, all)
	f := subscribe(t, all[0].daemon, client.Protobuf, nil)
	occupy(t, f, all)
	sandbox := func(of string) string { return "/frameworks/" + f.id() + "/executors/of-" + of + "/runs/latest" }
	commands := []struct {
		name string
		do   func(from *machine, of string) string
		want string // expected output; % is replaced by the target machine's name
	}{
		{"logs", func(m *machine, of string) string { return m.runWithInput("", "logs", "of-"+of) }, "out of %\n"},
		{"logs --stderr", func(m *machine, of string) string { return m.runWithInput("", "logs", "--stderr", "of-"+of) }, "error of %\n"},
		{"exec", func(m *machine, of string) string { return m.runWithInput("", "exec", "of-"+of, "--", "cat", "stderr") }, "error of %\n"},
		{"exec -i", func(m *machine, of string) string {
			return m.runWithInput("typed for "+of, "exec", "-i", "of-"+of, "--", "sh", "-c", "cat stdout; cat")
		}, "out of %\ntyped for %"},
		{"containers", func(m *machine, of string) string { return m.httpGet("/muster/v1/agents/" + of + "/containers") }, `"executor_id":"of-%"`},
		{"files", func(m *machine, of string) string {
			return m.httpGet("/muster/v1/agents/" + of + "/files/download?path=" + sandbox(of) + "/stdout")
		}, "out of %\n"},
		{"usage", func(m *machine, of string) string { return m.httpGet("/muster/v1/usage?node=" + of) }, `"node":"%"`},
		{"logs, by ID suffix", func(m *machine, of string) string { return m.runWithInput("", "logs", "--framework", f.id(), "f-"+of) }, "out of %\n"},
		{"exec, by ID suffix", func(m *machine, of string) string { return m.runWithInput("", "exec", "f-"+of, "--", "cat", "stderr") }, "error of %\n"},
		{"top", func(m *machine, of string) string { return m.runWithInput("", "top", "-o", "json") }, `"task_id": "of-%"`},
		{"images", func(m *machine, of string) string { return m.runWithInput("", "images", of, "-o", "json") }, `"node": "%"`},
		{"oversubscription", func(m *machine, of string) string { return m.runWithInput("", "oversubscription", of, "-o", "json") }, `"node": "%"`},
		{"resources", func(m *machine, of string) string { return m.runWithInput("", "resources", of, "-o", "json") }, `"hostname": "%"`},
	}
	for _, c := range commands {
		for _, from := range all {
			for _, to := range all {
				want := strings.ReplaceAll(c.want, "%", to.name)
				if got := c.do(from, to.name); got != want && !(strings.HasPrefix(want, `"`) && strings.Contains(got, want)) {
					t.Errorf("%s, run on node %s against node %s, printed %q, want %q",
						c.name, from.name, to.name, got, want)
				}
			}
		}
	}
	// Query explain only once, because explain requests are rate-limited.
	if got := all[1].httpGet("/muster/v1/explain?framework=" + f.id() + "&agent=aachen"); !strings.Contains(got, `"frameworks":[{`) {
		t.Errorf("explain: %s", got)
	}
	t.Run("streams", func(t *testing.T) {
		for i, from := range all {
			to := all[(i+1)%len(all)].name
			followed := from.startCommand("logs", "-f", "of-"+to)
			await(t, "the earlier output", func() bool { return strings.Contains(followed.out.String(), "out of "+to) })
			from.runWithInput("", "exec", "of-"+to, "--", "sh", "-c", "echo more >>stdout")
			await(t, "the new output", func() bool { return strings.Contains(followed.out.String(), "more") })
			shell := from.runInTerminal("attach", "-it", "shell-"+to)
			shell.sendKeys("stty size; echo in $MESOS_TASK_ID.\n", "30 90\r\nin shell-"+to+".")
			shell.sendKeys("\x10\x11", "detached from shell-"+to)
			top := from.runInTerminal("top")
			top.awaitScreen("of-" + to)
			top.sendKeys("m", "by mem")
			top.sendKeys("q", "\x1b[?1049l")
			if code := top.exit(); code != 0 {
				t.Errorf("muster top on %s exited with %d", from.name, code)
			}
		}
	})
	t.Run("run --follow", func(t *testing.T) {
		most := fmt.Sprint(0.6 * float64(runtime.NumCPU())) // with this many CPUs, only one task fits on a machine
		for _, from := range all {
			got := from.runWithInput("", "run", "--follow", "-n", "3", "--cpus", most, "--mem", "32", "--shell", "--", "echo ran; exec sleep 0.1")
			if strings.Count(got, "ran\n") != 3 {
				t.Errorf("at %s: %q", from.name, got)
			}
		}
	})
	t.Run("operator changes", func(t *testing.T) {
		for i, from := range all {
			to, other := all[(i+1)%len(all)].name, all[(i+2)%len(all)]
			from.must("reserve", to, "ops", "mem:32,disk:32")
			from.must("volume", "create", to, "ops", "data", "16")
			if got := other.runWithInput("", "resources", to); !strings.Contains(got, "data") {
				t.Errorf("a volume that %s created on %s is not listed on %s: %q", from.name, to, other.name, got)
			}
			from.must("volume", "destroy", to, "data")
			from.must("unreserve", to, "ops", "mem:32,disk:32")
			from.must("deactivate", to)
			if got := other.runWithInput("", "agents"); !strings.Contains(got, "deactivated") {
				t.Errorf("node %s deactivated agent %s, but `muster agents` on %s does not show it: %q",
					from.name, to, other.name, got)
			}
			from.must("reactivate", to)
			if got := from.runWithInput("", "stop", "--no-wait", "shell-"+to); got != "shell-"+to+" stopping\n" { // the shell is slow to exit
				t.Errorf("muster stop on %s for a task on %s printed %q, want \"stopping\"", from.name, to, got)
			}
		}
		for _, m := range all {
			f.end("shell-" + m.name)
		}
	})
	t.Run("drain", func(t *testing.T) {
		drained := map[string]bool{}
		for i, from := range all {
			to := all[(i+1)%len(all)]
			drained[to.name] = true
			got := from.runWithInput("", "drain", to.name, "--wait")
			if want := "node " + to.name + " on host " + to.name + " at " + to.address; !strings.Contains(got, " drained: "+want) {
				t.Errorf("muster drain %s on node %s printed %q, want %q", to.name, from.name, got, want)
			}
			f.end("of-" + to.name)
			for _, m := range all {
				if s := f.status("of-" + m.name); !drained[m.name] && s.GetState() != mesos.TaskState_TASK_RUNNING {
					t.Errorf("after draining %s, the task on %s is %v, want TASK_RUNNING",
						to.name, m.name, s.GetState())
				}
			}
			from.must("reactivate", to.name)
		}
		if got := all[0].runWithInput("", "drain", "trier"); !strings.Contains(got, `none is called "trier"; there are:`) || !strings.Contains(got, "bonn at 198.18.0.2") {
			t.Errorf("draining an unknown node printed %q, want an error that lists the known nodes", got)
		}
	})
}

// When a machine dies, its exec sessions close with an error that gives the reason. All nodes immediately list the
// machine and its tasks as waiting to re-register. This also holds if the machine was the leader.
func TestMachineFailureIsReported_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn", "aachen")
	dies := settle(t, all)
	rest := allBut(all, dies)
	f := subscribe(t, rest[0].daemon, client.Protobuf, nil)
	occupy(t, f, all)
	await(t, "a quorum that tolerates one failure", func() bool {
		m, err := rest[0].daemon.Members(t.Context())
		return err == nil && len(m.Voters()) == 3
	})
	most := fmt.Sprint(0.6 * float64(runtime.NumCPU())) // with this many CPUs, only one task fits on a machine
	rest[0].must("run", "-n", "3", "--name", "past", "--cpus", most, "--mem", "32", "--", "sleep", "0.1")
	ended := func(when string) {
		t.Helper()
		for _, m := range rest {
			if got := m.runWithInput("", "tasks", "--all"); strings.Count(got, "past-") != 3 || strings.Count(got, "FINISHED") != 3 {
				t.Errorf("%s %s does not list the 3 completed tasks:\n%s", when, m.name, got)
			}
			if got := m.runWithInput("", "frameworks", "--all"); !strings.Contains(got, "past@") {
				t.Errorf("%s %s does not list the completed framework:\n%s", when, m.name, got)
			}
		}
	}
	session := rest[0].startCommand("exec", "of-"+dies.name, "--", "sh", "-c", "echo begun; exec sleep 1000")
	await(t, "the exec command to start", func() bool { return session.out.String() == "begun\n" })
	dies.kill()
	if code := session.exit(); code == 0 || !strings.Contains(session.err.String(), "node "+dies.name) {
		t.Errorf("muster exec on a crashed machine exited with %d, want an error that names the node: %s",
			code, session.err.String())
	}
	next := settle(t, rest)
	ended("after the leader's death")
	for _, m := range rest {
		for what, want := range map[string]string{"nodes": "not re-registered", "agents": "not re-registered", "tasks": "of-" + dies.name} {
			if got := m.runWithInput("", what); !strings.Contains(got, want) {
				t.Errorf("%s on %s does not print %q:\n%s", what, m.name, want, got)
			}
		}
	}
	for name, want := range map[string]float64{"master/slaves_awaited": 1, "master/tasks_awaited": 2} {
		if got, err := next.daemon.Metric(t.Context(), name); err != nil || got != want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if got := rest[0].runWithInput("", "logs", "of-"+dies.name); !strings.Contains(got, "node "+dies.name+" ") {
		t.Errorf("logs of a task on a lost machine: unexpected output %q", got)
	}
	dies.begin()
	settle(t, all)
	await(t, "all agents to re-register", func() bool {
		n, err := next.daemon.Metric(t.Context(), "master/tasks_awaited")
		return err == nil && n == 0
	})
	if got := rest[0].runWithInput("", "logs", "of-"+dies.name); got != "out of "+dies.name+"\n" {
		t.Errorf("logs after the machine returned: unexpected output %q", got)
	}
	ended("after its return")
	// Unlike a crash, a partition does not close the machine's connections, so the session has to time out.
	session = rest[0].startCommand("exec", "of-"+dies.name, "--", "sh", "-c", "echo begun; exec sleep 1000")
	await(t, "the exec command to start", func() bool { return session.out.String() == "begun\n" })
	dies.cut(netip.MustParseAddr(rest[0].address), netip.MustParseAddr(rest[1].address))
	if code := session.exit(); code == 0 || !strings.Contains(session.err.String(), "node "+dies.name+" has been unresponsive since") {
		t.Errorf("muster exec on an unresponsive machine exited with %d, want an error that says so: %s",
			code, session.err.String())
	}
}

// An agent enforces the same credentials and ACLs for requests that are forwarded by another node.
func TestForwardedAgentRequestsNeedCredentials(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ann a\nbob b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("MUSTER_PRINCIPAL", "ann")
	t.Setenv("MUSTER_SECRET", "a")
	all := machines(t, []string{"--secrets", secrets, "--acls", `{
		"launch_nested_container_sessions_under_parent_with_user": [{"principals": {"values": ["ann", "bob"]}, "users": {"values": ["root"]}}, {"principals": {"type": "NONE"}, "users": {"type": "ANY"}}],
		"set_log_level": [{"principals": {"values": ["ann"]}, "level": {"type": "ANY"}}, {"principals": {"type": "ANY"}, "level": {"type": "NONE"}}]}`}, "koeln", "bonn")
	await(t, "both agents to be active", func() bool { return strings.Count(all[0].runWithInput("", "agents"), "active") == 2 })
	f := subscribe(t, all[0].daemon, client.Protobuf, nil)
	occupy(t, f, all)
	louder := func(m *machine, of string) string {
		c, err := m.daemon.Client(client.Config{Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")})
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
					"logs": {from.runWithInput("", "logs", "of-"+to.name), who.logs}, "exec": {from.runWithInput("", "exec", "of-"+to.name, "--", "cat", "stdout"), who.exec},
					"log level": {louder(from, to.name), who.louder},
				} {
					if want := strings.ReplaceAll(c.want, "%", to.name); !strings.Contains(c.got, want) {
						t.Errorf("%s, run on node %s against node %s as %q, printed %q, want %q",
							what, from.name, to.name, who.principal, c.got, want)
					}
				}
			}
		}
	}
	t.Setenv("MUSTER_PRINCIPAL", "ann")
	t.Setenv("MUSTER_SECRET", "a")
}
