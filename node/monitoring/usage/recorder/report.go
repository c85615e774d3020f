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
	minUrgentInterval  = 5 * time.Second
	urgentIntervalEach = 50 * time.Millisecond // per node, so that a rollout causes 20 reports per second at any size
	maxUrgentInterval  = 2 * time.Minute       // the leader uses a report's contention for three minutes
	ContentionInterval = time.Minute
	routineInterval    = time.Hour
	retryInterval      = 30 * time.Second
	newLeaderSpread    = 30 * time.Second // so that a failover does not have to compete with the reports
)

// schedule decides when to report.
type schedule struct {
	term      uint64
	since     int64 // Report.Time of the last complete report that this term's leader has received
	sent      time.Time
	completed time.Time // when the last complete report was sent; zero if the next one must be complete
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
	contentionDue := contended && time.Since(s.sent) >= ContentionInterval
	return !time.Now().Before(s.notBefore) && (s.urgent || contentionDue || (s.changed && s.needsComplete()))
}

// needsComplete reports whether the next report must have all changed workloads, and not only the urgent ones.
func (s *schedule) needsComplete() bool {
	return s.since == 0 || time.Since(s.completed) >= routineInterval
}

// Report returns the days that have changed since the report with the given Time, or all days for 0.
func (r *Recorder) Report(since int64) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report(since, true)
}

// report requires r.mu. Unless the report is complete, it has only the urgent and contended workloads.
func (r *Recorder) report(since int64, complete bool) Report {
	const overlap = 10 // seconds; a sample is recorded slightly after its time
	now := time.Now()
	report := Report{Time: now.Unix(), Days: map[string]workload.History{}, Contention: r.contention}
	if !complete {
		report.Time = since // the leader polls for the changes since this time
	}
	since = min(since, now.Unix()) - overlap
	for id, w := range r.workloads {
		if _, contended := r.contention[id]; !complete && !contended && !w.urgent {
			continue
		}
		if days := slices.DeleteFunc(w.Days.Retained(now), func(d workload.Day) bool { return d.To < since }); len(days) > 0 {
			if report.Days[id] = days; w.wantsPrior {
				report.Wanted = append(report.Wanted, id)
			}
		}
	}
	return report
}

// Upload sends the reports that become due, until ctx is canceled. nodes returns the size of the cluster.
func (r *Recorder) Upload(ctx context.Context, client feature.Client, nodes func() int) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.due:
			r.upload(ctx, client, nodes())
		}
	}
}

func (r *Recorder) upload(ctx context.Context, client feature.Client, nodes int) {
	r.mu.Lock()
	s := &r.schedule
	term, complete := s.term, s.needsComplete()
	report := r.report(s.since, complete)
	s.urgent = false
	s.changed = s.changed && !complete
	s.notBefore = time.Now().Add(routineInterval)
	for _, w := range r.workloads {
		w.urgent = false
	}
	r.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	all, err := feature.Call[Response](ctx, client, feature.Request{Method: http.MethodPost, Path: ReportPath}, report)

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case s.term != term: // the new leader's report is already scheduled
	case err == nil:
		s.since, s.sent = report.Time, time.Now()
		interval := max(minUrgentInterval, time.Duration(nodes)*urgentIntervalEach)
		s.notBefore = s.sent.Add(min(interval, maxUrgentInterval))
		if complete {
			s.completed = s.sent
		}
	default:
		r.log.Debug("failed to report the usage of services and jobs", "err", err)
		s.urgent, s.notBefore = true, time.Now().Add(retryInterval)
		s.completed = time.Time{}
	}
	for id, summary := range all {
		if w := r.workloads[id]; w != nil {
			w.cluster, w.wantsPrior, w.askedAt = summary, false, time.Now()
		}
	}
}
