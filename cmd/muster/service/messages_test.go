package service

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestShowMarksTasksOnUnresponsiveNodes(t *testing.T) {
	out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"app":{"id":"/a","instances":1,"assessment":{},"tasks":[{"state":"TASK_STAGING","host":"n","unresponsive":true}]}}`)
	}, "", "show", "a")
	if err != nil || !strings.Contains(out, "STAGING, node unresponsive") {
		t.Errorf("got %q and %v", out, err)
	}
}

func TestChangeOfOneServiceIgnoresTheWorkThatItTakesOver(t *testing.T) {
	const ready = `{"id":"/a","instances":1,"tasks":[{"state":"TASK_RUNNING"}],
		"assessment":{"rolledOut":true,"progress":"1 of 1 ready"}}`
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

func TestFailedMoveClaimsNoVolumesThatAreLost(t *testing.T) {
	for _, c := range []struct{ command, state, want string }{
		{"move db", "lost", "failed before it switched volumes"},
		{"move db --cancel", "lost", "canceled: instance 0 of /db has lost its data on a"},
		{"move db --cancel", "in use", "canceled: instance 0 of /db keeps its current volumes"},
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app":{"id":"/db"},"moves":[{"id":"m","kind":"move","serviceId":"/db","phase":"failed"}],
				"volumes":[{"serviceId":"/db","index":0,"host":"a","state":%q}]}`, c.state)
		}, "", strings.Fields(c.command)...)
		if err != nil || !strings.Contains(out, c.want) {
			t.Errorf("%s: got %q and %v, want %q", c.command, out, err, c.want)
		}
	}
}
