package metronome

import (
	"net/http"
	"time"

	"muster/node/api/listing"
	"muster/node/frameworks/jobs"
)

// summary is a job in the lists of muster's own pages. Times are seconds since 1970.
type summary struct {
	ID        string  `json:"id"`
	State     string  `json:"state"` // runs, succeeded, failed, has not run
	Ended     float64 `json:"ended,omitempty"`
	Succeeded int     `json:"succeeded"`
	Failed    int     `json:"failed"`
	Due       float64 `json:"due,omitempty"`
	Zone      string  `json:"zone,omitempty"` // of the schedule by which it is due
}

func seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1e3
}

func summaryOf(v jobs.View) summary {
	h := v.History
	out := summary{ID: v.ID, State: "has not run", Succeeded: h.Successes, Failed: h.Failures, Ended: seconds(h.LastSuccess)}
	switch {
	case len(v.Runs) > 0:
		out.State = "runs"
	case h.LastFailure.After(h.LastSuccess):
		out.State = "failed"
	case !h.LastSuccess.IsZero():
		out.State = "succeeded"
	}
	if h.LastFailure.After(h.LastSuccess) {
		out.Ended = seconds(h.LastFailure)
	}
	for i, s := range v.Schedules {
		if due := seconds(v.Next[i]); s.Enabled && due > 0 && (out.Due == 0 || due < out.Due) {
			out.Due, out.Zone = due, s.Timezone
		}
	}
	return out
}

// summaries is the list of the pages.
func summaries(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	q, err := listing.Parse(r.URL.Query())
	if err != nil {
		return 0, nil, err
	}
	chosen, err := listing.Choose(q, map[string]listing.Sorter[summary]{
		"id": {Text: func(j summary) string { return j.ID }}, "state": {Text: func(j summary) string { return j.State }},
		"ended": {Number: func(j summary) float64 { return j.Ended }}, "due": {Number: func(j summary) float64 { return j.Due }},
	}, "id")
	if err != nil {
		return 0, nil, err
	}
	l, states := &listing.List{States: map[string]int{}}, q.Filter("state")
	for _, v := range s.Jobs() {
		l.Total++
		if !q.Finds(v.ID) {
			continue
		}
		row := summaryOf(v)
		l.States[row.State]++
		if states.Lets(row.State) {
			l.Matched++
			chosen.Add(row)
		}
	}
	l, err = listing.Encode(l, q, chosen.Page(q))
	return http.StatusOK, l, err
}
