package service

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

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
			fmt.Fprintf(w, `{"app":{"id":"/a","instances":%d,"assessment":{},"tasks":[],"globalStatus":{}}}`, instances)
		}, "id: /a\nmode: global", "run", "-")
		if err != nil || strings.Contains(out, "/a runs on no node") != want {
			t.Errorf("%d instances: got %q and the error %v, want a warning: %t", instances, out, err, want)
		}
	}
}

// The deployment has ended before the command first lists it.
func TestRunReportsVerdictOfShortDeployment(t *testing.T) {
	for final, want := range map[string]string{"stable": "<nil>", "failed": "the deployment has failed: no database"} {
		var reads atomic.Int32
		out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPut:
				fmt.Fprint(w, `{"deploymentId":"d","version":"2"}`)
			case r.URL.Path == "/v2/deployments":
				reads.Add(1)
				fmt.Fprint(w, `[]`)
			default:
				state := "pending"
				if reads.Load() > 1 {
					state = final
				}
				fmt.Fprintf(w, `{"app":{"id":"/a","version":"2","tasks":[],`+
					`"assessment":{"rolledOut":true,"verdict":{"state":%q,"cause":"no database"}}}}`, state)
			}
		}, "id: /a", "run", "-")
		if !strings.Contains(fmt.Sprint(err), want) || strings.Contains(out, "up to date") {
			t.Errorf("%s: got %q and the error %v, want %q", final, out, err, want)
		}
	}
}
