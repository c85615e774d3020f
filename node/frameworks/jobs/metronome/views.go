package metronome

import (
	"net/http"
	"time"

	"muster/node/frameworks/jobs"
)

// stamp is a time as Metronome writes them.
type stamp time.Time

// MarshalJSON writes null for no time.
func (t stamp) MarshalJSON() ([]byte, error) {
	if time.Time(t).IsZero() {
		return []byte("null"), nil
	}
	return []byte(time.Time(t).UTC().Format(`"2006-01-02T15:04:05.000-0700"`)), nil
}

type jobView struct {
	*jobs.Job
	ActiveRuns *[]runView      `json:"activeRuns,omitempty"`
	Schedules  *[]scheduleView `json:"schedules,omitempty"`
	History    *historyView    `json:"history,omitempty"`
	Summary    *summaryView    `json:"historySummary,omitempty"`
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
}

type runView struct {
	ID        string     `json:"id"`
	Job       string     `json:"jobId"`
	Status    string     `json:"status"`
	Created   stamp      `json:"createdAt"`
	Completed stamp      `json:"completedAt"`
	Tasks     []taskView `json:"tasks"`
}

type taskView struct {
	ID        string `json:"id"`
	Status    string `json:"status"`
	Started   stamp  `json:"startedAt"`
	Completed stamp  `json:"completedAt"`
	Host      string `json:"host"`
	Message   string `json:"message,omitempty"`
}

func embedded(v jobs.View, r *http.Request) jobView {
	out := jobView{Job: v.Job}
	if embeds(r, "activeRuns") {
		all := runViews(v.Runs)
		out.ActiveRuns = &all
	}
	if embeds(r, "schedules") {
		all := scheduleViews(v)
		out.Schedules = &all
	}
	h := v.History
	summary := summaryView{h.Successes, h.Failures, stamp(h.LastSuccess), stamp(h.LastFailure)}
	if embeds(r, "historySummary") {
		out.Summary = &summary
	}
	if embeds(r, "history") {
		out.History = &historyView{summary, finished(h.Runs, jobs.Success), finished(h.Runs, jobs.Failed)}
	}
	return out
}

// finished are the runs that ended so, newest first.
func finished(all []*jobs.Run, result string) []finishedView {
	out := []finishedView{}
	for i := len(all) - 1; i >= 0; i-- {
		if r := all[i]; r.Result == result {
			v := finishedView{r.ID, stamp(r.Created), stamp(r.Completed), []string{}}
			for _, t := range r.Tasks {
				v.Tasks = append(v.Tasks, t.ID)
			}
			out = append(out, v)
		}
	}
	return out
}

func scheduleViews(v jobs.View) []scheduleView {
	out := []scheduleView{}
	for i, s := range v.Schedules {
		out = append(out, scheduleView{s, stamp(v.Next[i])})
	}
	return out
}

func runViews(all []jobs.Run) []runView {
	out := []runView{}
	for _, r := range all {
		out = append(out, viewOf(r))
	}
	return out
}

func viewOf(r jobs.Run) runView {
	v := runView{r.ID, r.Job, r.Status(), stamp(r.Created), stamp(r.Completed), []taskView{}}
	for _, t := range r.Tasks {
		v.Tasks = append(v.Tasks, taskView{t.ID, t.Status, stamp(t.Started), stamp(t.Completed), t.Host, t.Message})
	}
	return v
}
