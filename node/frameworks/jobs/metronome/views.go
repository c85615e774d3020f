package metronome

import (
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
)

// stamp is a time in Metronome's format.
type stamp time.Time

// MarshalJSON writes null for the zero time.
func (t stamp) MarshalJSON() ([]byte, error) {
	if time.Time(t).IsZero() {
		return []byte("null"), nil
	}
	return []byte(time.Time(t).UTC().Format(`"2006-01-02T15:04:05.000-0700"`)), nil
}

type jobView struct {
	*jobs.Job
	ActiveRuns *[]runView     `json:"activeRuns,omitempty"`
	Schedules  []scheduleView `json:"schedules"`
	Problem    string         `json:"problem,omitempty"` // why the job is quarantined
	Pending    []jobs.RunRef  `json:"pending,omitempty"`
	History    *historyView   `json:"history,omitempty"`
	Summary    *summaryView   `json:"historySummary,omitempty"`
}

type scheduleView struct {
	jobs.Schedule
	NextRunAt stamp `json:"nextRunAt"`
}

type summaryView struct {
	Successes   int   `json:"successCount"`
	Failures    int   `json:"failureCount"`
	LastSuccess stamp `json:"lastSuccessAt"`
	LastFailure stamp `json:"lastFailureAt"`

	// Metronome does not have these fields.
	Skipped    int    `json:"skippedCount"`
	LastSkip   stamp  `json:"lastSkippedAt"`
	SkipReason string `json:"lastSkipReason,omitempty"`
}

type historyView struct {
	summaryView
	Successful []finishedView `json:"successfulFinishedRuns"`
	Failed     []finishedView `json:"failedFinishedRuns"`
}

type finishedView struct {
	ID       string   `json:"id"`
	Created  stamp    `json:"createdAt"`
	Finished stamp    `json:"finishedAt"`
	Tasks    []string `json:"tasks"`
	Message  string   `json:"message,omitempty"`  // why it failed
	ExitCode int      `json:"exitCode,omitempty"` // of the task that Message describes

	RetryOf    string            `json:"retryOf,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	After      []jobs.RunRef     `json:"after,omitempty"`
	Items      jobs.Items        `json:"items"`
}

type runView struct {
	ID        string     `json:"id"`
	Job       string     `json:"jobId"`
	Status    string     `json:"status"`
	Created   stamp      `json:"createdAt"`
	Completed stamp      `json:"completedAt"`
	Tasks     []taskView `json:"tasks"`
	Message   string     `json:"message,omitempty"` // why the run is waiting or has failed

	Obstacle    *placement.Obstacle `json:"obstacle,omitempty"`
	StopWaiting bool                `json:"stopWaiting,omitempty"` // a command that waits for the run should fail

	RetryOf    string            `json:"retryOf,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	After      []jobs.RunRef     `json:"after,omitempty"`
	Items      jobs.Items        `json:"items"`
}

type taskView struct {
	ID        string `json:"id"`
	Status    string `json:"status"`
	Started   stamp  `json:"startedAt"`
	Completed stamp  `json:"completedAt"`
	Host      string `json:"host"`
	Message   string `json:"message,omitempty"`
	Item      int    `json:"item"`
	Agent     string `json:"agentId"`
}

func (r *request) newJobView(v jobs.View, embeds []string) jobView {
	out := jobView{Job: r.shownJob(v.Job), Schedules: newScheduleViews(v), Problem: v.Problem, Pending: v.Pending}
	if slices.Contains(embeds, "activeRuns") {
		all := r.newRunViews(v.Runs)
		out.ActiveRuns = &all
	}
	h := v.History
	summary := summaryView{
		h.Successes, h.Failures, stamp(h.LastSuccess), stamp(h.LastFailure), h.Skipped, stamp(h.LastSkip), h.SkipReason,
	}
	if slices.Contains(embeds, "historySummary") {
		out.Summary = &summary
	}
	if slices.Contains(embeds, "history") {
		succeeded, failed := r.newFinishedViews(h.Runs, jobs.Success), r.newFinishedViews(h.Runs, jobs.Failed)
		out.History = &historyView{summary, succeeded, failed}
	}
	return out
}

// newFinishedViews returns views of the finished runs that have the given result, newest first.
func (r *request) newFinishedViews(all []*jobs.Run, result string) []finishedView {
	out := []finishedView{}
	for _, run := range slices.Backward(all) {
		if run.Result == result {
			v := finishedView{
				ID: run.ID, Created: stamp(run.Created), Finished: stamp(run.Completed), Tasks: []string{},
				Message: run.Message, ExitCode: definition.ExitCode(run.Message), After: run.After,
				Parameters: r.shownParameters(run.Parameters), Items: run.Items, RetryOf: run.RetryOf,
			}
			for _, t := range run.Tasks {
				v.Tasks = append(v.Tasks, t.ID)
			}
			out = append(out, v)
		}
	}
	return out
}

func newScheduleViews(v jobs.View) []scheduleView {
	out := []scheduleView{}
	for i, s := range v.Schedules {
		out = append(out, scheduleView{s, stamp(v.Next[i])})
	}
	return out
}

func (r *request) newRunViews(all []jobs.Run) []runView {
	out := []runView{}
	for _, run := range all {
		out = append(out, r.newRunView(run))
	}
	return out
}

func (r *request) newRunView(run jobs.Run) runView {
	v := runView{
		ID: run.ID, Job: run.Job, Status: run.Status(), Created: stamp(run.Created), Completed: stamp(run.Completed),
		Tasks: []taskView{}, Message: run.Message, Obstacle: run.Obstacle, After: run.After,
		Parameters: r.shownParameters(run.Parameters), Items: run.Items, RetryOf: run.RetryOf,
	}
	for _, t := range run.Tasks {
		v.Tasks = append(v.Tasks, taskView{
			t.ID, t.Status, stamp(t.Started), stamp(t.Completed), t.Host, t.Message, t.Number, t.Agent,
		})
	}
	return v
}
