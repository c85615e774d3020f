package instances

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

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
		{`"tasks": [{"id": "web.instance-3._app.1", "slaveId": "A"}], ` + failure, "stdout of 3\n"},
		{`"tasks": []`, "muster: /web has no instances\n"},
	} {
		got, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			file := r.URL.Query().Get("path")
			switch {
			case r.URL.Path == "/v2/apps/web":
				fmt.Fprintf(w, `{"app": {"id": "/web", %s}}`, c.app)
			case r.URL.Path == "/muster/v1/nodes":
				io.WriteString(w, `{"nodes": [{"peer": "P", "agent_id": "A", "alive": true}]}`)
			case r.URL.Path == nodetable.Path: // an earlier release
				http.NotFound(w, r)
			case file == "" && !strings.HasSuffix(r.URL.Path, "/api/v1"):
				io.WriteString(w, `{"frameworkId": "F"}`)
			case file == "" || strings.Contains(file, "instance-2"):
				http.NotFound(w, r)
			default:
				_, instance, _ := strings.Cut(file, "instance-")
				text := fmt.Sprintf("%s of %.1s\n", file[strings.LastIndex(file, "/")+1:], instance)
				w.Header().Set("Muster-Position", r.URL.Query().Get("position"))
				w.Header().Set("Muster-End", fmt.Sprint(len(text)))
				if r.URL.Query().Get("position") == "0" {
					io.WriteString(w, text)
				}
			}
		}, "logs", "web")
		if err != nil || got != c.want {
			t.Errorf("%s:\n got %q, %v\nwant %q", c.app, got, err, c.want)
		}
	}
}
