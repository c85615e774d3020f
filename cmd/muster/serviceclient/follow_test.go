package serviceclient

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/node/frameworks/services/marathon"
)

func TestChangeOfOneServiceShowsTheStepsThatItWaitsFor(t *testing.T) {
	f := follower{change: Deployment{only: "/web"}, last: marathon.Deployment{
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

func TestPauseGrowsWithTheResponse(t *testing.T) {
	for tasks, want := range map[int]time.Duration{5: 5 * time.Millisecond, 5000: 5 * time.Second, 100_000: maxPause} {
		apps := appsByID{"/web": {Tasks: new(make([]marathon.Task, tasks))}, "/gone": nil}
		if got := pauseAfter(countTasks(apps)); got != want {
			t.Errorf("the pause after %d tasks is %v, want %v", tasks, got, want)
		}
	}
}
