package instances

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"muster/node/api/logreader/logtest"
	"muster/node/api/logsource"
	"muster/node/api/logstream"
	"muster/node/api/nodetable"
)

func TestLogsOfACrashLoopShowTheLastFailedInstance(t *testing.T) {
	const failure = `"lastTaskFailure": {"taskId": "web.instance-1._app.1", "slaveId": "A", "host": "h1",
		"timestamp": "noon", "message": "exit 3 \u001b[2J"}`
	const staging = `{"id": "web.instance-2._app.1", "slaveId": "A", "state": "TASK_STAGING"}`
	const failed = "muster: output of the instance that failed on h1 at noon (exit 3 \\x1b[2J):\nstdout of 1\nstderr of 1\n"
	for _, c := range []struct{ app, want string }{
		{`"tasks": [], ` + failure, failed},
		{`"tasks": [` + staging + `], ` + failure, failed},
		{`"tasks": [{"id": "web.instance-3._app.1", "slaveId": "A"}], ` + failure, "stdout of 3\nstderr of 3\n"},
		{`"tasks": []`, "muster: /web has no instances\n"},
	} {
		got, err := execute(t, webAPI(c.app, "{}"), "logs", "web")
		if err != nil || got != c.want {
			t.Errorf("%s:\n got %q, %v\nwant %q", c.app, got, err, c.want)
		}
	}
}

// webAPI serves a task history, and a service unless its fields are empty. Instance 2 has no sandbox.
func webAPI(app, history string) http.HandlerFunc {
	files := &logtest.Files{}
	for _, n := range []string{"1", "3", "4"} {
		for _, sandbox := range []string{"instance-" + n, logsource.SandboxPath("", "web.instance-"+n+"._app.1")} {
			files.Write(sandbox+"/stdout", "stdout of "+n+"\n", 1)
			files.Write(sandbox+"/stderr", "stderr of "+n+"\n", 2)
		}
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v2/apps/web" && app != "":
			fmt.Fprintf(w, `{"app": {"id": "/web", %s}}`, app)
		case r.URL.Path == "/muster/v1/nodes":
			io.WriteString(w, `{"nodes": [{"peer": "P", "agent_id": "A", "alive": true}]}`)
		case r.URL.Path == nodetable.Path:
			io.WriteString(w, `{}`)
		case r.URL.Path == logsource.Path:
			io.WriteString(w, history)
		case r.URL.Path == logstream.Path:
			files.ServeHTTP(w, r)
		case r.URL.Path != "/health":
			http.NotFound(w, r)
		}
	}
}

func TestLogsOfADeletedServiceComeFromItsSandboxes(t *testing.T) {
	const history = `{"tasks": [{"id": "1", "agent": "A", "sandbox": "instance-1", "ended": "2020-01-03T00:00:00Z"}]}`
	got, err := execute(t, webAPI("", history), "logs", "web")
	want := "muster: /web has been deleted; this is the output of its tasks\nstdout of 1\nstderr of 1\n"
	if err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if _, err := execute(t, webAPI("", `{"tasks": []}`), "logs", "web"); err == nil {
		t.Error("a service that never existed is no error")
	}
}

func TestTailOfADeletedServiceCoversEachInstanceOfANode(t *testing.T) {
	const history = `{"tasks": [
		{"id": "1", "agent": "A", "sandbox": "instance-1", "started": "2020-01-01T00:00:00Z", "ended": "2020-01-02T00:00:00Z"},
		{"id": "3", "agent": "A", "sandbox": "instance-3", "started": "2020-01-03T00:00:00Z", "ended": "2020-01-05T00:00:00Z"},
		{"id": "4", "agent": "A", "sandbox": "instance-4", "started": "2020-01-04T00:00:00Z", "ended": "2020-01-05T00:00:00Z"}]}`
	got, err := execute(t, webAPI("", history), "logs", "web", "--tail", "1", "--stderr", "--no-log-prefix")
	if want := "tasks\nstderr of 3\nstderr of 4\n"; err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %q, %v, want the suffix %q", got, err, want)
	}
}

func TestInstancesOfOneNodeHaveDifferentPrefixes(t *testing.T) {
	const app = `"instances": 3, "tasks": [
		{"id": "web.instance-1._app.1", "slaveId": "A", "host": "h", "ports": [80]},
		{"id": "web.instance-3._app.1", "slaveId": "A", "host": "h"},
		{"id": "web.instance-4._app.1", "slaveId": "A", "host": "h"}]`
	got, err := execute(t, webAPI(app, "{}"), "logs", "web", "--stderr")
	for _, want := range []string{"h:80  stderr of 1\n", "/3  stderr of 3\n", "/4  stderr of 4\n"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}

func TestLogsCoverTheTasksOfThePeriod(t *testing.T) {
	const app = `"instances": 1, "versionInfo": {"lastConfigChangeAt": "2020-01-02T00:00:00Z"},
		"tasks": [{"id": "web.instance-4._app.1", "slaveId": "A"}]`
	const history = `{"gaps": ["truncated"], "tasks": [
		{"id": "1", "agent": "A", "sandbox": "instance-1", "started": "2020-01-01T00:00:00Z", "ended": "2020-01-03T00:00:00Z"},
		{"id": "3", "agent": "A", "sandbox": "instance-3", "started": "2020-01-03T00:00:00Z", "ended": "2020-01-04T00:00:00Z"}]}`
	for _, c := range []struct{ flags, want string }{
		{"", "stdout of 3\nstderr of 3\nstdout of 4\nstderr of 4\n"},
		{"--grep 1", "muster: warning: truncated\nstdout of 1\nstderr of 1\n"},
		{"--stderr --tail 1", "stderr of 4\n"},
	} {
		got, err := execute(t, webAPI(app, history), strings.Fields("logs web "+c.flags)...)
		if err != nil || got != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestSearchFailsIfAReplacedTasksNodeIsOffline(t *testing.T) {
	const history = `{"tasks": [{"id": "1", "agent": "B", "node": "n2", "offline": true}]}`
	_, err := execute(t, webAPI(`"tasks": []`, history), "logs", "web", "--since", "24h")
	if !strings.Contains(fmt.Sprint(err), "skipped 1 offline node (n2)") {
		t.Errorf("got %v", err)
	}
}

func TestLogsPointOutFailedTasks(t *testing.T) {
	const history = `{"workloadLogs": true, "tasks": [{"id": "1", "agent": "A", "sandbox": "instance-1", "state": "failed"}]}`
	got, err := execute(t, webAPI(`"tasks": []`, history), "logs", "web")
	if err != nil || !strings.Contains(got, "1 failed task: see `muster task list /web --all`") {
		t.Errorf("got %q, %v", got, err)
	}
}
