package job

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/savings"
)

// stamp is a time in the API's format.
type stamp struct{ time.Time }

// UnmarshalJSON reads null as the zero time.
func (t *stamp) UnmarshalJSON(b []byte) (err error) {
	if string(b) != "null" {
		t.Time, err = time.Parse(`"2006-01-02T15:04:05.000-0700"`, string(b))
	}
	return err
}

// Responses of the API.
type (
	job struct {
		*jobs.Job
		Problem    string     `json:"problem,omitempty"`
		ActiveRuns []run      `json:"activeRuns"`
		Schedules  []schedule `json:"schedules"`
		History    history    `json:"history"`

		Pending   []jobs.RunRef     `json:"pending,omitempty"`
		Evictions savings.Evictions `json:"evictions,omitzero"` // set by addEvictions
	}
	schedule struct {
		jobs.Schedule
		NextRunAt stamp `json:"nextRunAt"`
	}
	history struct {
		Successes   int           `json:"successCount"`
		Failures    int           `json:"failureCount"`
		Skipped     int           `json:"skippedCount"`
		LastSuccess stamp         `json:"lastSuccessAt"`
		LastFailure stamp         `json:"lastFailureAt"`
		LastSkip    stamp         `json:"lastSkippedAt"`
		SkipReason  string        `json:"lastSkipReason,omitempty"`
		Successful  []finishedRun `json:"successfulFinishedRuns"`
		Failed      []finishedRun `json:"failedFinishedRuns"`
	}
	run struct {
		ID      string `json:"id"`
		Status  string `json:"status"`
		Created stamp  `json:"createdAt"`
		Tasks   []task `json:"tasks"`
		Message string `json:"message,omitempty"`

		Obstacle    *placement.Obstacle `json:"obstacle,omitempty"`
		StopWaiting bool                `json:"stopWaiting,omitempty"` // only passed on to -o json

		RetryOf    string            `json:"retryOf,omitempty"`
		Parameters map[string]string `json:"parameters,omitempty"`
		After      []jobs.RunRef     `json:"after,omitempty"`
		Items      jobs.Items        `json:"items,omitzero"`
	}
	task struct {
		ID      string `json:"id"`
		Status  string `json:"status"`
		Host    string `json:"host"`
		Message string `json:"message"`
		Item    int    `json:"item"`
		Agent   string `json:"agentId,omitempty"`
	}
	finishedRun struct {
		ID       string   `json:"id"`
		Created  stamp    `json:"createdAt"`
		Finished stamp    `json:"finishedAt"`
		Tasks    []string `json:"tasks"`
		Message  string   `json:"message,omitempty"`

		RetryOf    string            `json:"retryOf,omitempty"`
		Parameters map[string]string `json:"parameters,omitempty"`
		After      []jobs.RunRef     `json:"after,omitempty"`
		Items      jobs.Items        `json:"items,omitzero"`
	}
)

const embedAll = "?embed=activeRuns&embed=schedules&embed=history"

func jobPath(id string, more ...string) string {
	path := "/v1/jobs/" + url.PathEscape(id)
	for _, segment := range more {
		path += "/" + url.PathEscape(segment)
	}
	return path
}

func getJob(c *cobra.Command, nodes *client.Client, id string) (j job, err error) {
	err = nodes.GetJSON(c.Context(), jobPath(id)+embedAll, &j)
	return j, err
}

// nextRun returns when the job is next due, in the time zone of its schedule, or "-".
func (j job) nextRun() string {
	for _, s := range j.Schedules {
		if s.NextRunAt.IsZero() {
			continue
		}
		zone, err := time.LoadLocation(s.Timezone)
		if err != nil {
			zone = time.UTC // this machine's time zone database lacks the schedule's zone
		}
		return s.NextRunAt.In(zone).Format("Mon 2006-01-02 15:04 MST")
	}
	return "-"
}

func hasEnded(status string) bool { return status == jobs.Success || status == jobs.Failed }

// runPath returns the path of a job's run. An empty ID selects the newest run, or with started, the newest one
// that has tasks.
func runPath(c *cobra.Command, nodes *client.Client, job, id string, started bool) (string, error) {
	if id != "" {
		return jobPath(job, "runs", id), nil
	}
	j, err := getJob(c, nodes, job)
	if err != nil {
		return "", err
	}
	runs := slices.Concat(j.History.Successful, j.History.Failed)
	for _, r := range j.ActiveRuns {
		runs = append(runs, finishedRun{ID: r.ID, Created: r.Created, Tasks: make([]string, len(r.Tasks))})
	}
	if len(runs) == 0 {
		return "", fmt.Errorf("job %s has no runs; `muster job start %[1]s` starts one", job)
	}
	newest := slices.MaxFunc(runs, func(a, b finishedRun) int {
		if started && (len(a.Tasks) == 0) != (len(b.Tasks) == 0) {
			return cmp.Compare(len(a.Tasks), len(b.Tasks))
		}
		return cmp.Or(a.Created.Compare(b.Created.Time), strings.Compare(a.ID, b.ID))
	})
	return jobPath(job, "runs", newest.ID), nil
}

// optionalArg returns the argument at an index, or "".
func optionalArg(args []string, index int) string {
	if index < len(args) {
		return args[index]
	}
	return ""
}
