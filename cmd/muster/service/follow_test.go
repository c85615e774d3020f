package service

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

func TestStateOmitsFailureOfRecoveredInstance(t *testing.T) {
	first := placement.InstanceID("/db", "00000000-0000-4000-8000-000000000001")
	second := placement.InstanceID("/db", "00000000-0000-4000-8000-000000000002")
	for _, c := range []struct{ instance, state, want string }{
		{first, "TASK_RUNNING", "1 of 2 ready"},
		{first, "TASK_STAGING", "0 of 2 ready; last failure on n1: disk missing"},
		{second, "TASK_RUNNING", "1 of 2 ready; last failure on n1: disk missing"},
	} {
		a := &marathon.App{
			App:         &app.App{Instances: 2},
			Tasks:       &[]marathon.Task{{ID: placement.TaskID(c.instance, 2), State: c.state}},
			LastFailure: &marathon.Failure{TaskID: placement.TaskID(first, 1), Host: "n1", Message: "disk missing"},
		}
		if got := state(a); got != c.want {
			t.Errorf("displayed state of instance %s in state %s = %q, want %q", c.instance, c.state, got, c.want)
		}
	}
}

func TestRunFailsIfNewServiceIsRolledBack(t *testing.T) {
	for action, want := range map[string]string{"ScaleApplication": "rolled back", "StopApplication": "<nil>"} {
		var listed atomic.Bool
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPut:
				fmt.Fprint(w, `{"deploymentId":"d"}`)
			case r.URL.Path != "/v2/deployments":
				http.NotFound(w, r)
			case listed.Swap(true):
				fmt.Fprint(w, `[]`)
			default:
				fmt.Fprintf(w, `[{"id":"d","affectedApps":["/a"],"steps":[{"actions":[{"action":%q,"app":"/a"}]}]}]`, action)
			}
		}, "id: /a", "run", "-", "--undo-after", "1s")
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %q", action, err, want)
		}
	}
}

func TestRunWarnsIfGlobalServiceMatchesNoNode(t *testing.T) {
	for instances, want := range []bool{true, false} {
		out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v2/deployments" {
				fmt.Fprint(w, `[]`)
				return
			}
			fmt.Fprintf(w, `{"muster_format":4,"app":{"id":"/a","instances":%d,"tasks":[],"globalStatus":{}}}`, instances)
		}, "id: /a\nmode: global", "run", "-")
		if err != nil || strings.Contains(out, "/a runs on no node") != want {
			t.Errorf("%d instances: got %q and the error %v, want a warning: %t", instances, out, err, want)
		}
	}
}
