package compose

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

// job is a job as the API returns it.
type job struct {
	*jobs.Job
	Schedules  []jobs.Schedule
	ActiveRuns []struct {
		ID, Status, Message string
		Tasks               []struct{ ID, AgentID string }
	}
	History struct{ SuccessfulFinishedRuns, FailedFinishedRuns []finishedRun }
}

type finishedRun struct {
	ID, CreatedAt, Message string
	Tasks                  []string
	ExitCode               int
	succeeded              bool
}

func (j *job) name() string { return j.Labels[translate.ServiceLabel] }

// lastRun returns the newest finished run, or nil.
func (j *job) lastRun() *finishedRun {
	runs := slices.Clone(j.History.SuccessfulFinishedRuns)
	for i := range runs {
		runs[i].succeeded = true
	}
	if runs = append(runs, j.History.FailedFinishedRuns...); len(runs) == 0 {
		return nil
	}
	return new(slices.MaxFunc(runs, func(a, b finishedRun) int { return strings.Compare(a.CreatedAt, b.CreatedAt) }))
}

// tasks returns the task IDs of the active runs, or else of the last run.
func (j *job) tasks() (ids []string) {
	for _, r := range j.ActiveRuns {
		for _, t := range r.Tasks {
			ids = append(ids, t.ID)
		}
	}
	if last := j.lastRun(); ids == nil && last != nil {
		return last.Tasks
	}
	return ids
}

func (j *job) state() string {
	var parts []string
	switch last := j.lastRun(); {
	case len(j.ActiveRuns) > 0 && j.ActiveRuns[0].Status == jobs.Initial:
		parts = append(parts, strings.TrimSuffix("waiting: "+j.ActiveRuns[0].Message, ": "))
	case len(j.ActiveRuns) > 0:
		parts = append(parts, "running")
	case last == nil:
		parts = append(parts, "has not run yet")
	case last.succeeded:
		parts = append(parts, "completed")
	default:
		parts = append(parts, "failed: "+last.Message)
	}
	for _, s := range j.Schedules {
		parts = append(parts, fmt.Sprintf("schedule %s %s", s.Cron, s.Timezone))
	}
	return strings.Join(parts, "; ")
}

func createJob(ctx context.Context, nodes *client.Client, definition any) error {
	return nodes.SendJSON(ctx, http.MethodPost, "/v0/scheduled-jobs", definition, nil)
}

func startJob(ctx context.Context, nodes *client.Client, id string) error {
	return nodes.SendJSON(ctx, http.MethodPost, "/v1/jobs/"+id+"/runs", nil, nil)
}

// deleteJob deletes a job, if it exists, and stops its runs.
func deleteJob(ctx context.Context, nodes *client.Client, id string) error {
	err := nodes.SendJSON(ctx, http.MethodDelete, "/v1/jobs/"+id+"?stopCurrentJobRuns=true", nil, nil)
	if cli.HasStatus(err, http.StatusNotFound) {
		return nil
	}
	return err
}
