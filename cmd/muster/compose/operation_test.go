package compose

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/frameworks/projects"
)

func TestFollowerRepeatsOnlyASuccess(t *testing.T) {
	var out strings.Builder
	f := &follower{cmd: &cobra.Command{}, printed: map[string][]string{}}
	f.cmd.SetOut(&out)
	f.cmd.SetErr(&out)
	for _, status := range []string{"ready", "crashed", "starting", "crashed", "starting", "ready", "ready"} {
		f.printStep(projects.StepStatus{ID: "/shop/web", Name: "web", Status: status, Done: status == "ready"})
	}
	if want := "web: ready\nweb: crashed\nweb: starting\nweb: ready\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestFollowerSuggestsCommandsForItsOwnProject(t *testing.T) {
	f := &follower{project: &projects.Status{Name: "shop/staging"}}
	f.op = &projects.OperationStatus{
		Release: 2, State: projects.Undone, Failure: &projects.Failure{}, Remainders: []projects.Remainder{{Name: "db"}},
	}
	for want, err := range map[string]error{
		"`muster compose -p shop/staging rollback --force`": f.result(),
		"`muster compose -p shop/staging cancel`":           f.describeInterruption(context.Canceled),
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want it to suggest %s", err, want)
		}
	}
}
