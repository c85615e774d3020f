package services

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// A job's run continues when the leader dies. The run is not started a second time, and its output is available
// afterwards.
func TestJobSurvivesLeaderFailure(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	file := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(file, []byte(`
id: count
run:
  cmd: echo began $MUSTER_TASK_NUMBER; until test -e go; do sleep 0.1; done; echo ended
  cpus: 0.1
  mem: 32
  disk: 0
  count: 2
schedules: [{id: nightly, cron: "30 2 * * *", timezone: Europe/Berlin}]
`), 0o644); err != nil {
		t.Fatal(err)
	}
	muster := func(args ...string) string { return string(other.CLI(append(args, "--api", other.API())...)) }
	muster("job", "run", file)
	if list := muster("job", "list"); !strings.Contains(list, " 02:30 CE") {
		t.Errorf("list: %s", list)
	}
	muster("job", "start", "count")
	began := func() bool {
		out := muster("job", "logs", "count")
		return strings.Contains(out, "began 0") && strings.Contains(out, "began 1")
	}
	e2e.Await(t, "both tasks to run", began)

	leader.Kill()
	var run struct {
		ActiveRuns []struct {
			ID, Status string
			Tasks      []struct{ ID string }
		}
	}
	e2e.Await(t, "the next leader", func() bool {
		return other.GetJSON(t.Context(), "/v1/jobs/count?embed=activeRuns", &run) == nil && len(run.ActiveRuns) == 1 && run.ActiveRuns[0].Status == "ACTIVE"
	})
	leader.MustStart()
	for n, task := range run.ActiveRuns[0].Tasks {
		e2e.Await(t, "the daemons to restart", func() bool {
			_, err := e2e.TryCLI("task", "exec", "--api", other.API(), task.ID, "--", "touch", "go")
			if e2e.UnlessKilled(err) == nil {
				return true
			}

			// The command ends its own task, so its status can be lost.
			out, err := e2e.TryCLI("job", "logs", "count", "--api", other.API())
			return err == nil && strings.Count(string(out), "ended") > n
		})
	}
	var done struct {
		Summary struct{ SuccessCount, FailureCount int } `json:"historySummary"`
	}
	e2e.Await(t, "the run to succeed", func() bool {
		return other.GetJSON(t.Context(), "/v1/jobs/count?embed=historySummary", &done) == nil &&
			done.Summary.SuccessCount == 1
	})
	if out := muster("job", "logs", "count"); done.Summary.FailureCount != 0 || strings.Count(out, "began") != 2 || strings.Count(out, "ended") != 2 {
		t.Errorf("%+v, output: %s", done, out)
	}
	muster("job", "rm", "count")
}

// A run whose tasks start together waits for its role's quota, and then gets its parameters.
// The first node's offer holds the whole quota, so the scheduler has to exchange it.
func TestJobStartsTogetherOnSeveralNodesUnderAQuota(t *testing.T) {
	t.Parallel()
	leader := e2e.StartCluster(t, 2).AwaitLeader()
	file := filepath.Join(t.TempDir(), "job.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`
id: train
run:
  cmd: "true"
  cpus: 0.1
  mem: 32
  count: 2
  startTogether: true
  role: research
  placement: {constraints: [{attribute: hostname, operator: UNIQUE}]}
`), 0o644))
	muster := func(args ...string) string { return string(leader.CLI(append(args, "--api", leader.API())...)) }
	muster("role", "quota", "set", "research", "--limit", "cpus:0.2,mem:64")
	muster("job", "run", file)
	muster("job", "start", "train")
	e2e.Await(t, "the run to succeed", func() bool { return strings.Contains(muster("job", "list"), "succeeded") })
}

func TestJobStartsTogetherWithinItsQuota(t *testing.T) {
	t.Parallel()
	leader := e2e.StartCluster(t, 1).AwaitLeader()
	file := filepath.Join(t.TempDir(), "job.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`
id: train
run:
  cmd: echo "$MUSTER_TASK_NUMBER $DATA $RATE"
  cpus: 0.1
  mem: 32
  count: 3
  startTogether: true
  role: research
  parameters:
    DATA: {}
    RATE: {default: 0.10}
`), 0o644))
	muster := func(args ...string) string { return string(leader.CLI(append(args, "--api", leader.API())...)) }
	muster("role", "quota", "set", "research", "--limit", "cpus:0.25")
	muster("job", "run", file)
	muster("job", "start", "train", "DATA=a=b; $(c)")
	e2e.Await(t, "the run to wait for its quota", func() bool {
		return strings.Contains(muster("job", "show", "train"), "waiting until all tasks fit, now 2 of 3")
	})
	muster("role", "quota", "set", "research", "--limit", "cpus:0.5")
	e2e.Await(t, "the run to succeed", func() bool { return strings.Contains(muster("job", "list"), "succeeded") })
	if out := muster("job", "logs", "train"); strings.Count(out, " a=b; $(c) 0.10\n") != 3 {
		t.Errorf("got the output %q, want the parameters from three tasks", out)
	}
}
