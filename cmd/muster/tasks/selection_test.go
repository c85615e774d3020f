package tasks

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/api/taskfilter"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// historyNode serves the completed tasks of the job "sweep", and counts those that it sends.
type historyNode struct {
	ignoresFilter bool // as 0.7.0 does
	sent          atomic.Int32
}

func (n *historyNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call master.Call
	body, err := io.ReadAll(r.Body)
	if err != nil || r.URL.Path != "/api/v1" || mesos.Unmarshal(body, &call) != nil {
		http.NotFound(w, r)
		return
	}
	jobs := &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("F")}, Name: new("metronome"), User: new(""),
		Principal: new(acl.BuiltInPrincipal),
	}
	response := &master.Response{GetTasks: &master.Response_GetTasks{}, GetFrameworks: &master.Response_GetFrameworks{
		Frameworks: []*master.Response_GetFrameworks_Framework{
			{FrameworkInfo: jobs, Active: new(true), Connected: new(true), Recovered: new(false)},
		},
	}}

	filter, _ := taskfilter.Parse(r.URL.Query()) // the CLI sends only valid ones
	if n.ignoresFilter {
		filter = taskfilter.Filter{}
	}
	var completed []*mesos.Task
	for i := range 200 {
		t := &mesos.Task{
			Name: new("sweep"), TaskId: &mesos.TaskID{Value: new(fmt.Sprintf("sweep_run.%03d", i))},
			FrameworkId: jobs.Id,
			AgentId:     &mesos.AgentID{Value: new("S")}, State: mesos.TaskState_TASK_FINISHED.Enum(),
		}
		if call.GetType() == master.Call_GET_TASKS && filter.Matches(jobs, t) {
			completed = append(completed, t)
		}
	}
	if filter.OmitCompleted {
		w.Header().Set(taskfilter.OmittedHeader, fmt.Sprint(len(completed)))
		completed = nil
	}
	n.sent.Add(int32(len(completed)))
	response.GetTasks.CompletedTasks = completed

	text, _ := mesos.MarshalJSON(response) // the command reports an empty response
	w.Header().Set("Content-Type", "application/json")
	w.Write(text)
}

func TestCommandsDownloadOnlyTheTasksThatTheyNeed(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, name := range []string{"MUSTER_CA", "MUSTER_CONTEXT", "MUSTER_TOKEN"} {
		t.Setenv(name, "")
	}
	for _, tc := range []struct {
		command func() *cobra.Command
		args    string
		want    string
		sent    int32
	}{
		{taskListCommand, "", "200 completed", 0},
		{taskListCommand, "sweep", "200 completed", 0},
		{taskListCommand, "sweep --all", "sweep_run.199", 200},
		{taskListCommand, "-o json", "sweep_run.199", 200},
		{taskListCommand, "other --all", `found no service or job "other"`, 0},
		{execCommand, "run.007 -- true", "is in state TASK_FINISHED", 1},
	} {
		for _, node := range []*historyNode{{}, {ignoresFilter: true}} {
			server := httptest.NewServer(node)
			var out strings.Builder
			c := tc.command()
			c.SetOut(&out)
			c.SetErr(&out)
			c.SetArgs(append([]string{"--api", server.URL}, strings.Fields(tc.args)...))
			err := c.ExecuteContext(t.Context())
			server.Close()

			if got := fmt.Sprint(out.String(), err); !strings.Contains(got, tc.want) {
				t.Errorf("%s %s: got %.300q, want %q", c.Name(), tc.args, got, tc.want)
			}
			if sent := node.sent.Load(); sent != tc.sent && !node.ignoresFilter {
				t.Errorf("%s %s: downloaded %d tasks, want %d", c.Name(), tc.args, sent, tc.sent)
			}
		}
	}
}
