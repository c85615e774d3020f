package metronome

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/node/api/listing"
	"muster/node/frameworks/jobs"
	"muster/offers/extension/composelabel"
)

// summary is one entry of the job list in the web UI. Times are Unix seconds.
type summary struct {
	ID        string  `json:"id"`
	State     string  `json:"state"`             // one of "runs", "succeeded", "failed", "has not run"
	Waiting   bool    `json:"waiting,omitempty"` // the state is "runs", but no run has a task
	Problem   string  `json:"problem,omitempty"`
	Skipped   int     `json:"skipped"`
	Ended     float64 `json:"ended,omitempty"`
	Succeeded int     `json:"succeeded"`
	Failed    int     `json:"failed"`
	Due       float64 `json:"due,omitempty"`
	Zone      string  `json:"zone,omitempty"` // time zone of the schedule that is due next
	Cron      string  `json:"cron,omitempty"` // the expression of that schedule
	Why       string  `json:"why,omitempty"`  // why the last run failed, or how the active run is progressing
}

func unixSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1e3
}

func summaryOf(v jobs.View) summary {
	h := v.History
	out := summary{
		ID: v.ID, State: "has not run", Problem: v.Problem,
		Succeeded: h.Successes, Failed: h.Failures, Skipped: h.Skipped,
	}
	if last := h.Last(); last != nil {
		if out.State, out.Ended = "failed", unixSeconds(last.Completed); last.Result == jobs.Success {
			out.State = "succeeded"
		} else {
			out.Why = last.Message
		}
	}
	if len(v.Runs) > 0 {
		out.State, out.Why = "runs", v.Runs[0].Message
		out.Waiting = !slices.ContainsFunc(v.Runs, func(r jobs.Run) bool { return r.Status() != jobs.Initial })
		if items := v.Runs[0].Items; items.Total > 1 && items.Running > 0 { // the other items only wait for their turn
			out.Why = fmt.Sprintf("%d of %d items succeeded, %d running, %d failed",
				items.Succeeded, items.Total, items.Running, len(items.Failed))
		}
	}
	for i, s := range v.Schedules {
		if due := unixSeconds(v.Next[i]); s.Enabled && due > 0 && (out.Due == 0 || due < out.Due) {
			out.Due, out.Zone, out.Cron = due, s.Timezone, s.Cron
		}
	}
	return out
}

// severity sorts the jobs that need attention first.
func severity(j summary) float64 {
	return float64(slices.Index([]bool{j.Problem != "", j.State == "failed", j.State == "runs", true}, true))
}

// listSummaries serves the job list of the web UI. With project=NAME, it lists only those of a Compose project.
func listSummaries(r *request) (int, any, error) {
	q, err := listing.Parse(r.URL.Query())
	if err != nil {
		return 0, nil, err
	}
	chosen, err := listing.NewTopRows(q, map[string]listing.SortKey[summary]{
		"id":       {Text: func(j summary) string { return j.ID }},
		"state":    {Text: func(j summary) string { return j.State }},
		"severity": {Number: severity},
		"ended":    {Number: func(j summary) float64 { return j.Ended }},
		"due":      {Number: func(j summary) float64 { return j.Due }},
	}, "id")
	if err != nil {
		return 0, nil, err
	}
	l, states := &listing.List{States: map[string]int{}}, q.Filter("state")
	projects := q.Filter("project")
	for _, v := range r.visibleJobs() {
		if !projects.Matches(v.Labels[composelabel.Project]) {
			continue
		}
		l.Total++
		if !q.Matches(v.ID) {
			continue
		}
		row := summaryOf(v)
		l.States[row.State]++
		if states.Matches(row.State) {
			l.Matched++
			chosen.Add(row)
		}
	}
	l, err = listing.Encode(l, q, chosen.Page(q))
	return http.StatusOK, l, err
}

// showSummary serves the header of a job's page in the web UI.
func showSummary(r *request) (int, any, error) {
	v, err := r.scheduler.Job(r.URL.Query().Get("id"))
	if err != nil {
		return 0, nil, err
	}
	return http.StatusOK, struct {
		summary
		Job       jobView `json:"job"`
		Version   int     `json:"version"`
		MayChange bool    `json:"mayChange"` // the caller is authorized to change the job
	}{
		summaryOf(v), r.newJobView(v, []string{"activeRuns", "history"}), r.scheduler.Versions(v.ID)[0].Number,
		r.authorize(v.Job) == nil,
	}, nil
}
