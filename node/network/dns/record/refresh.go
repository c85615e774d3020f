package record

import (
	"context"
	"time"
)

const (
	// RefreshTimeout is the timeout for one attempt to get new records.
	RefreshTimeout = 10 * time.Second

	// WarmWait and ColdWait limit how long queries wait for a refresh, measured from the start of the refresh.
	//
	// WarmWait applies if the node was queried within the last WarmFor. Such a node still has the cluster view and can
	// refresh within milliseconds. Otherwise ColdWait applies, because the node must fetch the view first and its
	// records may be hours old.
	WarmWait = 100 * time.Millisecond
	ColdWait = time.Second
	WarmFor  = 30 * time.Second
)

// Refresh is an attempt to get new records, which queries can wait for.
type Refresh struct {
	began time.Time
	done  chan struct{}
}

// NewRefresh returns a refresh that begins now.
func NewRefresh() *Refresh { return &Refresh{began: time.Now(), done: make(chan struct{})} }

// Finish releases the queries that wait for the refresh.
func (r *Refresh) Finish() { close(r.done) }

// Wait blocks until the refresh is done, ctx is done or the deadline passes. A zero deadline means no deadline. If r is
// nil, Wait returns immediately.
func (r *Refresh) Wait(ctx context.Context, deadline time.Time) {
	if r == nil {
		return
	}
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	select {
	case <-r.done:
	case <-ctx.Done():
	}
}

// Deadline returns the time at which a query should stop waiting for the refresh and use cached data of the given age.
func (r *Refresh) Deadline(age time.Duration) time.Time {
	if age < WarmFor {
		return r.began.Add(WarmWait)
	}
	return r.began.Add(ColdWait)
}
