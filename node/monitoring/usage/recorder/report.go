package recorder

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/telemetry/workload"
)

// ReportPath is the route at which a node posts its Report to the leader, and at which the leader gets it from a node.
const ReportPath = "/muster/v1/usage/workloads"

// Report is a node's part of the histories. Its maps are keyed by workload ID.
type Report struct {
	Time       int64                          `json:"time"` // on the node's clock, in Unix seconds
	Days       map[string]workload.History    `json:"days,omitempty"`
	Contention map[string]workload.Contention `json:"contention,omitempty"` // replaces that of earlier reports
	Wanted     []string                       `json:"wanted,omitempty"`     // the workloads for the Response
}

// Response holds the histories of all instances, by workload ID.
type Response map[string]workload.Summary

// The times between a node's reports.
const (
	urgentInterval     = 5 * time.Second
	ContentionInterval = time.Minute
	routineInterval    = time.Hour
	retryInterval      = 30 * time.Second
	newLeaderSpread    = 30 * time.Second // so that a failover does not have to compete with the reports
)

// schedule decides when to report.
type schedule struct {
	term      uint64
	since     int64 // Report.Time of the last report that this term's leader has received
	sent      time.Time
	notBefore time.Time
	changed   bool
	urgent    bool // there is a new instance, memory peak or contention
}

func (s *schedule) isDue(term uint64, contended bool) bool {
	if term != s.term {
		if s.term != 0 {
			s.notBefore = time.Now().Add(rand.N(newLeaderSpread))
		}
		s.term, s.since, s.urgent = term, 0, true
	}
	age := time.Since(s.sent)
	return !time.Now().Before(s.notBefore) &&
		(s.urgent || contended && age >= ContentionInterval || s.changed && age >= routineInterval)
}

// Report returns the days that have changed since the report with the given Time, or all days for 0.
func (r *Recorder) Report(since int64) Report {
	const overlap = 10 // seconds; a sample is recorded slightly after its time
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	report := Report{Time: now.Unix(), Days: map[string]workload.History{}, Contention: r.contention}
	since = min(since, report.Time) - overlap
	for id, w := range r.workloads {
		if days := slices.DeleteFunc(w.Days.Retained(now), func(d workload.Day) bool { return d.To < since }); len(days) > 0 {
			if report.Days[id] = days; w.wantsPrior {
				report.Wanted = append(report.Wanted, id)
			}
		}
	}
	return report
}

// Upload sends the reports that become due, until ctx is canceled.
func (r *Recorder) Upload(ctx context.Context, client feature.Client) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.due:
			r.upload(ctx, client)
		}
	}
}

func (r *Recorder) upload(ctx context.Context, client feature.Client) {
	r.mu.Lock()
	s := &r.schedule
	s.urgent, s.changed, s.notBefore = false, false, time.Now().Add(routineInterval)
	term, since := s.term, s.since
	r.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	report := r.Report(since)
	all, err := feature.Call[Response](ctx, client, feature.Request{Method: http.MethodPost, Path: ReportPath}, report)

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case s.term != term: // the new leader's report is already scheduled
	case err == nil:
		s.since, s.sent, s.notBefore = report.Time, time.Now(), time.Now().Add(urgentInterval)
	default:
		r.log.Debug("failed to report the usage of services and jobs", "err", err)
		s.urgent, s.notBefore = true, time.Now().Add(retryInterval)
	}
	for id, summary := range all {
		if w := r.workloads[id]; w != nil {
			w.cluster, w.wantsPrior, w.askedAt = summary, false, time.Now()
		}
	}
}
