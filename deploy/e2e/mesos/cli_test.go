package mesos

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
)

// startRun starts `muster run` against d.
func startRun(d *e2e.Node, args ...string) *e2e.Program {
	d.T.Helper()
	return e2e.StartCLI(d.T, append([]string{"run", "--api", d.API(), "--mem", "32"}, args...)...)
}

func runReportsExit(t *testing.T, d *e2e.Node) {
	for name, row := range map[string]struct {
		args []string
		code int
	}{
		"success":      {[]string{"--", "true"}, 0},
		"failure":      {[]string{"--shell", "--", "exit 3"}, 1},
		"no program":   {[]string{"--", "/no/such/program"}, 1},
		"several":      {[]string{"--instances", "3", "--cpus", "0.05", "--name", "several", "--", "true"}, 0},
		"none at all":  {[]string{"--instances", "0", "--", "true"}, 1},
		"no command":   {nil, 1},
		"a bad format": {[]string{"-o", "xml", "--", "true"}, 1},
		"a bad pair":   {[]string{"--env", "x", "--", "true"}, 1},
		"a bad disk":   {[]string{"--disk", "-1", "--", "true"}, 1},
	} {
		p := startRun(d, row.args...)
		if code := p.Wait(); code != row.code {
			t.Errorf("%s: exit code %d, want %d: %s%s", name, code, row.code, p.Stdout.String(), p.Stderr.String())
		}
		if name == "several" && strings.Count(p.Stderr.String(), "FINISHED") != 3 {
			t.Errorf("several: %s", p.Stderr.String())
		}
	}
	p := e2e.StartCLI(t, "run", "--api", "127.0.0.1:1", "--", "true")
	if code := p.Wait(); code != 1 || !strings.Contains(p.Stderr.String(), "127.0.0.1:1") {
		t.Errorf("without a daemon: got exit code %d and %s, want 1 and the address", code, p.Stderr.String())
	}
}

// A task started by `muster run` is limited to the disk space that it requested.
func TestRunEnforcesRequestedDisk(t *testing.T) {
	t.Parallel()
	d := e2e.StartClusterWith(t, testbed.Config{Args: []string{"--enforce-container-disk-quota", "--container-disk-watch-interval", "100ms"}}).Nodes[0]
	const fill = "head -c 20000000 /dev/zero > much"
	for disk, want := range map[string]int{"0": 0, "5": 1, "50": 0} {
		command := fill
		if want != 0 {
			command += " && sleep 1000" // keep running until disk usage is checked
		}
		if p := startRun(d, "--disk", disk, "--shell", "--", command); p.Wait() != want {
			t.Errorf("muster run with %s MB of disk did not exit with code %d: %s", disk, want, p.Stderr.String())
		}
	}
	long := startRun(d, "--disk", "7", "--", "sleep", "1000")
	e2e.Await(t, "a running task", func() bool { return strings.Contains(long.Stderr.String(), "RUNNING") })
	if text := string(d.CLI("task", "list", "--api", d.API())); !strings.Contains(text, "disk:7") {
		t.Errorf("%s", text)
	}
}

func runFollows(t *testing.T, d *e2e.Node) {
	p := startRun(d, "--follow", "--shell", "--env", "A=1", "--env", "B=two words", "--", "echo $A $B; echo ill >&2; sleep 0.3; echo end")
	if code := p.Wait(); code != 0 || p.Stdout.String() != "1 two words\nend\n" || !strings.Contains(p.Stderr.String(), "ill\n") || !strings.Contains(p.Stderr.String(), "FINISHED") {
		t.Errorf("%d, %q, %q", code, p.Stdout.String(), p.Stderr.String())
	}
	p = startRun(d, "-o", "json", "--instances", "2", "--name", "line", "--", "true")
	if code := p.Wait(); code != 0 {
		t.Errorf("%d: %s", code, p.Stderr.String())
	}
	finished := 0
	for line := range strings.Lines(p.Stdout.String()) {
		var e struct{ Time, State, Name, Host string }
		if err := json.Unmarshal([]byte(line), &e); err != nil || e.Time == "" || e.Host == "" || !strings.HasPrefix(e.Name, "line-") {
			t.Errorf("%v in %s", err, line)
		}
		if e.State == "TASK_FINISHED" {
			finished++
		}
	}
	if finished != 2 || p.Stderr.String() != "" {
		t.Errorf("%s%s", p.Stdout.String(), p.Stderr.String())
	}
}

func runInterrupted(t *testing.T, d *e2e.Node) {
	p := startRun(d, "--instances", "2", "--name", "long", "--shell", "--", "echo up; sleep 1000")
	e2e.Await(t, "two running tasks", func() bool { return strings.Count(p.Stderr.String(), "RUNNING") == 2 })
	var view struct{ Tasks []e2e.TaskUsage }
	e2e.Await(t, "the usage of both tasks", func() bool {
		return d.GetJSON(t.Context(), "/muster/v1/usage", &view) == nil && len(view.Tasks) == 2
	})
	if err := p.Cmd.Process.Signal(unix.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := p.Wait(); code != 130 || !strings.Contains(p.Stderr.String(), "interrupted") {
		t.Errorf("%d: %s", code, p.Stderr.String())
	}
	for _, u := range view.Tasks {
		gone(t, u.PID)
	}
}

func logsFollow(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.RunTask("talker", "echo first; echo aside >&2; until test -e /mnt/mesos/sandbox/go; do sleep 0.1; done; echo last")
	p := e2e.StartCLI(t, "task", "logs", "-f", "talker", "--api", d.API())
	e2e.Await(t, "the first line of the log", func() bool { return p.Stdout.String() == "first\n" })
	if out := d.CLI("task", "logs", "talker", "--stderr", "--api", d.API()); string(out) != "aside\n" {
		t.Errorf("muster logs --stderr printed %q, want \"aside\"", out)
	}
	leaves := e2e.StartCLI(t, "task", "logs", "-f", "talker", "--api", d.API())
	e2e.Await(t, "the first line in the second log stream", func() bool { return leaves.Stdout.String() == "first\n" })
	_ = leaves.Cmd.Process.Signal(os.Interrupt)
	if code := leaves.Wait(); code != 0 || leaves.Stderr.String() != "" {
		t.Errorf("interrupted: %d, %s", code, leaves.Stderr.String())
	}
	d.Touch(f.ID(), "talker", "go")
	if code := p.Wait(); code != 0 || p.Stdout.String() != "first\nlast\n" {
		t.Errorf("%d, %q, %s", code, p.Stdout.String(), p.Stderr.String())
	}
	if _, err := e2e.TryCLI("task", "logs", "no-such-task", "--api", d.API()); err == nil || !strings.Contains(err.Error(), `no task "no-such-task" is known`) {
		t.Errorf("muster logs for an unknown task returned %v, want an unknown-task error", err)
	}
}

func eventsReportTasks(t *testing.T, d *e2e.Node) {
	text := e2e.StartCLI(t, "cluster", "events", "--raw", "--api", d.API())
	lines := e2e.StartCLI(t, "cluster", "events", "-o", "json", "--api", d.API())
	e2e.Await(t, "both event streams to subscribe", func() bool {
		return strings.Contains(text.Stdout.String(), "1 agent,") && strings.Contains(lines.Stdout.String(), "SUBSCRIBED")
	})
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchOne("told", "exit 0") // the task exits too quickly to be seen running
	e2e.Await(t, "both event streams to report that the task finished", func() bool {
		return strings.Contains(text.Stdout.String(), "task told of "+f.ID()+": TASK_FINISHED (Command exited with status 0)") &&
			strings.Contains(lines.Stdout.String(), `"TASK_FINISHED"`)
	})
	if out := text.Stdout.String(); !strings.Contains(out, "("+f.ID()+") added\n") || strings.Index(out, ") added\n") > strings.Index(out, "TASK_FINISHED") {
		t.Errorf("unexpected events: %s", out)
	}
	for line := range strings.Lines(strings.TrimSpace(lines.Stdout.String())) {
		var e struct {
			Type string `json:"type"`
		}
		if e2e.ParseJSON(t, []byte(line), &e); e.Type == "" {
			t.Errorf("muster events printed a line without an event type: %s", line)
		}
	}
}

func outputs(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.RunTask("listed", "sleep 1000")
	e2e.AwaitUsage(t, d, "listed")
	e2e.Await(t, "an offer", func() bool { return f.Count(func() int { return len(f.Offers) }) > 0 })
	for _, name := range []string{
		"status", "node list", "framework list", "task list", "framework offers", "cluster quorum", "task usage", "version",
	} {
		args := strings.Fields(name)
		if name != "version" {
			args = append(args, "--api", d.API())
		}
		text := d.CLI(append(args, "-o", "json")...)
		var v any
		if err := json.Unmarshal(text, &v); err != nil || len(text) < 20 {
			t.Errorf("%s: %v in %s", name, err, text)
		}
		table := d.CLI(args...)
		if len(bytes.TrimSpace(table)) == 0 || json.Valid(table) {
			t.Errorf("%s: %s", name, table)
		}
		switch name {
		case "task list", "task usage":
			if !bytes.Contains(text, []byte("listed")) || !bytes.Contains(table, []byte("listed")) {
				t.Errorf("muster %s does not list the task: %s%s", name, text, table)
			}
		case "version":
		default:
			if !bytes.Contains(table, []byte(d.IP)) && !bytes.Contains(table, []byte(d.Name)) && name != "framework list" {
				t.Errorf("muster %s does not list the node: %s", name, table)
			}
		}
		if _, err := e2e.TryCLI(append(args, "-o", "xml")...); err == nil {
			t.Errorf("%s accepted an output format other than table or json", name)
		}
	}
	if _, err := e2e.TryCLI("node", "list", "-o", "wide", "--api", "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "check that its daemon is running") {
		t.Errorf("muster node list without a daemon returned %v, want advice to check the daemon", err)
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if len(d.CLI("completion", shell)) < 1000 {
			t.Errorf("the completion script for %s is missing or too short", shell)
		}
	}
}
