package e2e

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

// These subtests check which requests the APIs of a single node accept and reject. They share one cluster and run one
// after another, so that each subtest gets all of the node's offers.
func TestSingleNodeAPI(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	pid := d.PID()
	for _, one := range []struct {
		name string
		test func(*testing.T, *daemon)
	}{
		{"invalid calls are rejected as in Mesos", badCalls},
		{"subscription errors arrive as events", badSubscriptions},
		{"invalid operator calls are rejected", badOperatorCalls},
		{"legacy endpoints respond under all their paths", oldEndpoints},
		{"the agent shows its tasks", agentEndpoints},
		{"file requests cannot escape a sandbox", confinement},
		{"tasks have their user and environment", userAndEnvironment},
		{"a task over its memory limit fails", outOfMemory},
		{"hostile tasks harm neither their neighbours nor the daemon", hostile},
		{"tasks cannot call the APIs", callsOfTasks},
		{"symlinks cannot lead a nested container onto the host", nestedEscape},
		{"a kill honours its grace period", killing},
		{"a teardown kills the tasks", teardown},
		{"network checks report results and kill unhealthy tasks", checksOverTheNetwork},
		{"command checks see the files of their task", checksByCommand},
		{"CPU time matches the kernel's accounting", measured},
		{"run reports how its tasks exit", runReportsExit},
		{"run follows the output of its tasks", runFollows},
		{"run kills its tasks on Ctrl-C", runInterrupted},
		{"logs follows a task until it exits", logsFollow},
		{"events reports task updates as they happen", eventsReportTasks},
		{"all JSON output is valid", outputs},
	} {
		t.Run(one.name, func(t *testing.T) {
			own := *d // a copy that reports failures to this subtest
			own.t = t
			one.test(t, &own)
		})
	}
	if !d.Running() || d.PID() != pid {
		t.Error("the daemon did not survive the subtests")
	}
}

// The daemon keeps serving while clients flood it or stop reading, and it disconnects those that never read.
func TestSingleNodeAPISurvivesFloodAndSlowReaders_Long(t *testing.T) {
	t.Parallel()
	d := newCluster(t, 1).nodes[0]
	pid := d.PID()
	unread := neverRead(t, d)
	await(t, "unread streams to be closed", func() bool {
		return !slices.ContainsFunc(unread, func(c net.Conn) bool { return established(t, c) })
	})
	flood(t, d)
	if !d.Running() || d.PID() != pid {
		t.Error("the daemon did not survive the flood")
	}
}

// send makes one HTTP request with the given headers and without compression.
func send(t *testing.T, method, url string, header map[string]string, body io.Reader) (code int, got http.Header, text string) {
	t.Helper()
	r, err := http.NewRequest(method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	for k, v := range header {
		r.Header.Set(k, v)
	}
	h := http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	resp, err := h.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return resp.StatusCode, resp.Header, string(b)
}

func get(t *testing.T, url string) (code int, text string) {
	t.Helper()
	code, _, text = send(t, http.MethodGet, url, nil, nil)
	return code, text
}

// sandbox returns the sandbox directory of a task on d.
func (d *daemon) sandbox(framework, task string) string {
	d.t.Helper()
	found, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", framework, "executors", task, "runs", "latest"))
	if err != nil || len(found) != 1 {
		d.t.Fatalf("want one sandbox for %s, got %v, %v", task, found, err)
	}
	return found[0]
}

// touch makes a file in the sandbox of a task.
func (d *daemon) touch(framework, task, name string) {
	d.t.Helper()
	if err := os.WriteFile(filepath.Join(d.sandbox(framework, task), name), nil, 0o644); err != nil {
		d.t.Fatal(err)
	}
}

// awaitOutput waits until a file in a task's sandbox contains all texts, and returns its contents.
func (d *daemon) awaitOutput(framework, task, name string, texts ...string) string {
	d.t.Helper()
	file := filepath.Join(d.sandbox(framework, task), name)
	var all string
	await(d.t, name+" of "+task, func() bool {
		b, err := os.ReadFile(file)
		all = string(b)
		for _, text := range texts {
			if err != nil || !strings.Contains(all, text) {
				return false
			}
		}
		return true
	})
	return all
}

// begin launches one task and waits until it runs.
func (f *framework) begin(id, command string, mend ...func(*mesos.TaskInfo)) {
	f.t.Helper()
	f.launchOne(id, command, mend...)
	f.in(mesos.TaskState_TASK_RUNNING, id)
}

func (f *framework) launchOne(id, command string, mend ...func(*mesos.TaskInfo)) {
	f.t.Helper()
	f.launchAt("", id, command, mend...)
}

func (f *framework) launchAt(host, id, command string, mend ...func(*mesos.TaskInfo)) {
	f.t.Helper()
	o := f.offer(host)
	info := task(o, id, command)
	for _, m := range mend {
		m(info)
	}
	if err := f.session.Accept(f.t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(info)); err != nil {
		f.t.Fatalf("accept: %v", err)
	}
}

// id returns the framework ID.
func (f *framework) id() string { return f.session.FrameworkID().GetValue() }

// statesOf returns the states that a task went through.
func (f *framework) statesOf(id string) []mesos.TaskState {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []mesos.TaskState
	for _, s := range f.states[id] {
		if len(out) == 0 || out[len(out)-1] != s { // updates may be delivered twice
			out = append(out, s)
		}
	}
	return out
}
