package traffic

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
)

// Leader connects a Reporter to the leader.
type Leader struct {
	Client feature.Client
	// Term returns the term of the current leader, and a channel that is closed when that may have changed.
	Term func() (term uint64, changed <-chan struct{})
}

// Reporter sends an ingress node's requests to the leader. It also keeps the last hour of them, for the next leader.
type Reporter struct {
	leader Leader
	log    *slog.Logger
	added  chan struct{} // capacity 1

	mu      sync.Mutex
	backlog Backlog

	// Owned by Run.
	history History
}

// NewReporter returns a Reporter. It starts nothing.
func NewReporter(leader Leader, log *slog.Logger) *Reporter {
	return &Reporter{leader: leader, log: log, added: make(chan struct{}, 1)}
}

// Add queues batches for the leader. It does not block.
func (r *Reporter) Add(batches []Batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range batches {
		r.backlog.Add(b)
	}
	backoff.Wake(r.added)
}

func (r *Reporter) takeBatches() []Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	batches := r.backlog.Batches()
	r.backlog = Backlog{}
	return batches
}

// Run sends reports until ctx is done. Without requests, it wakes only when the leader changes.
func (r *Reporter) Run(ctx context.Context) {
	report := Report{Session: rand.Text()}
	var reportedTerm uint64
	var prunedMinute int64
	for ctx.Err() == nil {
		if now := time.Now(); minuteOf(now) != prunedMinute {
			r.history.Prune(now, func(_ Key, idle bool) bool { return idle })
			prunedMinute = minuteOf(now)
		}

		term, changed := r.leader.Term()
		report.Batches = r.takeBatches()
		if len(report.Batches) > 0 || (term > reportedTerm && len(r.history.services) > 0) {
			report.Sequence++
			r.deliver(ctx, report)
			reportedTerm = term
		}

		select {
		case <-ctx.Done():
		case <-r.added:
		case <-changed:
		}
	}
}

// deliver repeats a report until a leader has accepted it, or has found it invalid.
func (r *Reporter) deliver(ctx context.Context, report Report) {
	pause := backoff.Backoff{Min: time.Second, Max: 30 * time.Second}
	for logged := false; ; {
		_, changed := r.leader.Term()
		response, err := r.send(ctx, report)
		if err == nil {
			r.remember(report, response)
			return
		}
		if ctx.Err() != nil {
			return
		}

		status := feature.Status(err)
		if status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge {
			r.log.Warn("dropped a report of request metrics", "err", err)
			r.history = History{} // it may be the cause
			return
		}
		// A missing leader is reported elsewhere, and a leader of 0.7.0 lacks the route.
		if status == http.StatusForbidden && !logged {
			r.log.Warn("failed to report request metrics", "err", err)
			logged = true
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(pause.Next()):
		}
	}
}

func (r *Reporter) send(ctx context.Context, report Report) (Response, error) {
	request := feature.Request{Method: http.MethodPost, Path: ReportPath}
	report.Sent = time.Now()
	response, err := feature.Call[Response](ctx, r.leader.Client, request, report)
	if err != nil || !response.WantHistory {
		return response, err
	}
	report.Sent = time.Now()
	report.History = append([]Entry{}, r.history.newestEntries(report.Sent, maxEntries)...)
	return feature.Call[Response](ctx, r.leader.Client, request, report)
}

// remember adds an accepted report to the history.
func (r *Reporter) remember(report Report, response Response) {
	if len(response.Versions) != report.rows() {
		return
	}
	now, versions := time.Now(), response.Versions
	for _, batch := range report.Batches {
		for i, row := range batch.Rows {
			if versions[i] != Rejected {
				r.history.Add(now, Entry{Key{row.Service, row.Route, versions[i]}, batch.Start, row.Counts})
			}
		}
		versions = versions[len(batch.Rows):]
	}
}
