package service

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/volumeops"
)

func TestSuggestionNamesTheOperationAndItsInstance(t *testing.T) {
	for kind, command := range map[string]string{volumeops.Restore: "volume restore", volumeops.Relocation: "service move"} {
		got := suggestForMove(marathon.Move{Kind: kind, Service: "/till", Index: 7}, "--commit")
		if want := "`muster " + command + " /till --index 7 --commit`"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestShowMarksTasksOnUnresponsiveNodes(t *testing.T) {
	out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"app":{"id":"/a","instances":1,"tasks":[{"state":"TASK_STAGING","host":"n","unresponsive":true}]}}`)
	}, "", "show", "a")
	if err != nil || !strings.Contains(out, "STAGING, node unresponsive") {
		t.Errorf("got %q and %v", out, err)
	}
}

func TestChangeOfOneServiceIgnoresTheWorkThatItTakesOver(t *testing.T) {
	const ready = `{"id":"/a","instances":1,"tasks":[{"state":"TASK_RUNNING"}]}`
	for _, command := range []string{"rollback a 2030-01-01T00:00:00Z", "restart a", "scale a 1", "run -"} {
		out, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v2/deployments":
				fmt.Fprint(w, `[{"id":"d","affectedApps":["/a","/broken"]}]`)
			case "/v2/apps":
				if r.Method == http.MethodPut {
					fmt.Fprint(w, `{"deploymentId":"d"}`)
					return
				}
				http.Error(w, "the command has read /broken", http.StatusBadRequest)
			default:
				fmt.Fprintf(w, `{"deploymentId":"d","app":%s}`, ready)
			}
		}, "{id: a, cmd: x}", strings.Fields(command)...)
		if err != nil || !strings.Contains(out, "/a: 1 of 1 ready") || strings.Contains(out, "/broken") {
			t.Errorf("%s: got %q and %v", command, out, err)
		}
	}
}

func TestChangeOfOneServiceShowsTheStepsThatItWaitsFor(t *testing.T) {
	f := follower{change: deployed{only: "/web"}, last: marathon.Deployment{
		AffectedApps: []string{"/db", "/web"}, CurrentStep: 1,
		Steps: []marathon.Step{{Actions: []marathon.Action{{App: "/db"}}}, {Actions: []marathon.Action{{App: "/web"}}}},
	}}
	if f.omitOtherServices(false) {
		t.Error("the dependency is hidden while the service waits for it")
	}
	if f.last.CurrentStep++; !f.omitOtherServices(false) {
		t.Error("the dependency is still followed in the service's own step")
	}
}

func TestLongWaitNamesTheFailingNodeOnce(t *testing.T) {
	var apps appsByID
	if err := json.Unmarshal([]byte(`{"/a":{"mode":"global","tasks":[],"assessment":{"failing":true},
		"lastTaskFailure":{"host":"n4"}}}`), &apps); err != nil {
		t.Fatal(err)
	}
	f, out := follower{cmd: &cobra.Command{}}, &strings.Builder{}
	f.cmd.SetErr(out)
	f.noteFailingNode(apps)
	if f.noteFailingNode(apps); strings.Count(out.String(), "/a is failing on n4") != 1 {
		t.Errorf("got %q", out)
	}
}
