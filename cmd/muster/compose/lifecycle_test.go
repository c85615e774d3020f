package compose

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

func TestScaleRejectsGlobalService(t *testing.T) {
	var a, b types.ServiceConfig
	a.Deploy = &types.DeployConfig{Mode: "global"}
	b.Extensions = types.Extensions{"x-muster": map[string]any{"mode": "global"}}
	for flag, fails := range map[string]bool{"a=0": true, "b=2": true, "c=2": false} {
		f := updateFlags{scale: []string{flag}}
		if err := f.applyScale(&types.Project{Services: types.Services{"a": a, "b": b, "c": {}}}); (err != nil) != fails {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}

func TestNoRecreateRetriesOnlyFailedJobs(t *testing.T) {
	for _, failed := range []bool{true, false} {
		var started atomic.Bool
		fakeCluster(t).HandleFunc("POST /v1/jobs/p.a/runs", func(http.ResponseWriter, *http.Request) { started.Store(true) })
		j := &job{Job: &jobs.Job{ID: "p.a"}}
		if failed {
			j.History.FailedFinishedRuns = []finishedRun{{}}
		} else {
			j.History.SuccessfulFinishedRuns = []finishedRun{{}}
		}
		c := cli.ServiceCommand("up", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
			r := &rollout{update: &update{cmd: c, nodes: nodes, current: &deployed{jobs: []*job{j}}}}
			r.noRecreate = true
			return r.submit(c.Context(), &step{Unit: &translate.Unit{ID: j.ID, Kind: translate.OneTime}}, r.current)
		})
		c.SetArgs([]string{})
		if err := c.ExecuteContext(t.Context()); err != nil || started.Load() != failed {
			t.Errorf("failed=%v: got the error %v and started=%v", failed, err, started.Load())
		}
	}
}
