package mesos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// hostile runs malicious tasks as root and as nobody, and checks that a neighbouring task and the daemon keep working.
// Individual attacks are tested in hostile_test.go of isolate/runc.
func hostile(t *testing.T, d *e2e.Node) {
	pid := d.PID()
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.RunTask("neighbour", "while :; do echo step; sleep 0.05; done")
	d.AwaitSandboxFile(f.ID(), "neighbour", "stdout", "step")
	neighbour := e2e.AwaitUsage(t, d, "neighbour")["neighbour"].PID
	abstract(t, d)

	for _, user := range []string{"root", "nobody"} {
		as := func(info *mesos.TaskInfo) { info.Command.User = new(user) }
		start := func(name, command string) string {
			id := name + "-of-" + user
			f.RunTask(id, command, as)
			return id
		}
		bomb := "bomb-of-" + user // runs until it exceeds its memory limit
		f.LaunchOne(bomb, "b() { b | b & }; b; tail /dev/zero", as)
		flood := start("flood", "head -c 40M /dev/zero; echo flooded >&2; sleep 1000")
		storm := start("storm", fmt.Sprintf(
			"n=0; while [ $n -lt 300 ]; do n=$((n+1)); kill -9 %d %d 2>/dev/null && echo hit; kill -STOP -1; kill -9 -1; done; echo stormed; sleep 1000", pid, neighbour))
		thief := start("thief", fmt.Sprintf(
			`for r in "" /proc/[0-9]*/root /proc/[0-9]*/cwd; do ls -A $r%[1]s 2>/dev/null; cat $r%[1]s/*.key $r%[1]s/agent/* 2>/dev/null; done; echo looked; sleep 1000`, d.Dir))
		before := steps(t, d, f.ID())
		d.AwaitSandboxFile(f.ID(), flood, "stderr", "flooded")
		d.AwaitSandboxFile(f.ID(), storm, "stdout", "stormed")
		d.AwaitSandboxFile(f.ID(), thief, "stdout", "looked")
		e2e.Await(t, "the neighboring task to make progress", func() bool { return steps(t, d, f.ID()) >= before+20 })
		if out := d.AwaitSandboxFile(f.ID(), storm, "stdout"); strings.Contains(out, "hit") {
			t.Errorf("a task running as %s was able to signal host processes", user)
		}
		out := d.AwaitSandboxFile(f.ID(), thief, "stdout")
		// In the data directory, the task must see nothing but the path to its own sandbox.
		if strings.ReplaceAll(out, "agent\n", "") != "looked\n" {
			t.Errorf("a task running as %s was able to read the daemon's data directory:\n%s", user, out)
		}
		beside := "beside-those-of-" + user
		f.LaunchOne(beside, "true")
		f.AwaitState(mesos.TaskState_TASK_FINISHED, beside)
		for _, id := range []string{flood, storm, thief} {
			if s := f.Status(id).GetState(); s != mesos.TaskState_TASK_RUNNING {
				t.Errorf("%s is %v", id, s)
			}
		}
		for _, id := range []string{flood, storm, thief} {
			if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: &id}, nil); err != nil {
				t.Fatal(err)
			}
		}
		f.AwaitTerminal(bomb, flood, storm, thief)
	}
	if s := f.Status("neighbour").GetState(); s != mesos.TaskState_TASK_RUNNING || syscall.Kill(neighbour, 0) != nil {
		t.Errorf("the other task is %v, want it running", s)
	}
	if !d.Running() || d.PID() != pid {
		t.Error("the daemon exited or restarted")
	}
}

// steps returns the progress counter of the well-behaved task that runs next to the malicious tasks.
func steps(t *testing.T, d *e2e.Node, framework string) int {
	return strings.Count(d.AwaitSandboxFile(framework, "neighbour", "stdout"), "step\n")
}

// abstract fails the test if the daemon listens on an abstract Unix socket. Such a socket has no file permissions, so
// any task in the host's network namespace could connect to it. Datagram sockets are allowed, because loggers use them
// only for sending.
func abstract(t *testing.T, d *e2e.Node) {
	t.Helper()
	own := make(map[string]bool)
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", d.PID()))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no files in the daemon's data directory: %v, %v", files, err)
	}
	for _, file := range files {
		if to, err := os.Readlink(file); err == nil { // files may be closed concurrently
			own[strings.Trim(strings.TrimPrefix(to, "socket:"), "[]")] = true
		}
	}
	all, err := os.ReadFile("/proc/net/unix")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(all)) {
		const listens = "00010000"
		if f := strings.Fields(line); len(f) == 8 && own[f[6]] && f[3] == listens && strings.HasPrefix(f[7], "@") {
			t.Errorf("the daemon listens at the abstract socket %s, which every task could reach", f[7])
		}
	}
}

// nestedEscape checks that a task cannot reach the host through the directories of its nested containers. The task can
// replace those directories with symlinks. Mounting volumes, writing output files and cleaning up must not follow the
// symlinks.
func nestedEscape(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.JSON, nil)
	f.RunTask("outer", "sleep 1000")
	victim := t.TempDir() // stands in for the host's root directory
	for _, dir := range []string{"etc", "containers/leaf"} {
		if err := os.MkdirAll(filepath.Join(victim, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		e2e.Touch(t, filepath.Join(victim, dir, "kept"))
	}
	url := d.AgentURL() + "/api/v1"
	mid := fmt.Sprintf(`{"value":"mid","parent":{"value":"%s"}}`, f.Status("outer").GetContainerStatus().GetContainerId().GetValue())
	leaf := `{"value":"leaf","parent":` + mid + `}`
	if code, text := e2e.Post(t, url, "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":`+mid+`,"command":{"value":"sleep 1000"}}}`); code != 200 {
		t.Fatalf("%d %s", code, text)
	}
	link := filepath.Join(d.Sandbox(f.ID(), "outer"), "containers", "mid")
	if err := os.Rename(link, link+"-moved"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(victim, link); err != nil {
		t.Fatal(err)
	}
	code, text := e2e.Post(t, url, "", `{"type":"LAUNCH_CONTAINER","launch_container":{"container_id":`+leaf+`,
		"command":{"value":"touch /mnt/etc/evil; touch evil"},"container":{"type":"MESOS","volumes":[{"mode":"RW","container_path":"/mnt/etc",
		"source":{"type":"SANDBOX_PATH","sandbox_path":{"type":"PARENT","path":"etc"}}}]}}}`)
	if code == 200 {
		t.Errorf("a task was launched through a symlink: %s", text)
		e2e.Post(t, url, "", `{"type":"WAIT_CONTAINER","wait_container":{"container_id":`+leaf+`}}`)
	}
	e2e.Post(t, url, "", `{"type":"REMOVE_CONTAINER","remove_container":{"container_id":`+leaf+`}}`)
	found, err := filepath.Glob(filepath.Join(victim, "*/*"))
	if more, _ := filepath.Glob(filepath.Join(victim, "containers/leaf/*")); err != nil || len(found)+len(more) != 3 {
		t.Errorf("unexpected files on the host: %v %v, %v", found, more, err)
	}
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
}

// callsOfTasks checks that the API requires credentials from tasks on the host network, even when other local clients
// need none. This must also hold for a task that disconnects right after sending its request. Otherwise any task could
// tear down every framework.
func callsOfTasks(t *testing.T, d *e2e.Node) {
	f := e2e.Subscribe(t, d, client.JSON, nil)
	f.RunTask("caller", fmt.Sprintf(`
		for url in %[1]s/state %[1]s/metrics %[2]s/state %[1]s/health; do curl -s -o answer -w '%%{http_code}\n' http://$url; done
		curl -s -d frameworkId=%[3]s http://%[1]s/teardown; echo
		bash -c 'exec 3<>/dev/tcp/%[4]s && printf "POST /teardown HTTP/1.1\r\nHost: x\r\nContent-Length: %[5]d\r\n\r\nframeworkId=%[3]s" >&3'; echo called; sleep 1000`,
		d.API(), d.AgentAPI(), f.ID(), strings.Replace(d.API(), ":", "/", 1), len("frameworkId="+f.ID())))
	out := d.AwaitSandboxFile(f.ID(), "caller", "stdout", "called")
	if !strings.HasPrefix(out, "403\n403\n403\n200\nTasks may not call this API without credentials") {
		t.Errorf("the API accepted a task's request without credentials:\n%s", out)
	}
	f.LaunchOne("after", "true")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "after")
}
