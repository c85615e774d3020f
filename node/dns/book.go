package dns

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	freshFor       = time.Second
	buildShare     = 20               // records stay fresh for at least this many times their build time
	refreshTimeout = 10 * time.Second // for one attempt to get the cluster's state

	// A query waits for a refresh only this long after it began. A node that was queried within warmFor still has the
	// leader's view and refreshes within milliseconds. Any other must fetch the view, and its records may be hours old.
	warmWait = 100 * time.Millisecond
	coldWait = time.Second
	warmFor  = 30 * time.Second
)

var errNoRecords = errors.New("this node has no DNS records yet: it has not reached a leader since it started")

// Source provides the cluster's state.
type Source interface {
	// Cluster returns the current state. It waits for a leader until ctx is done. Calls do not overlap.
	Cluster(ctx context.Context) (Cluster, error)
	// HasLeader reports whether Cluster can be expected to succeed. It does not block.
	HasLeader() bool
}

// Book caches the records. It refreshes them only when they are queried, so an idle node does no work, and keeps
// them for as long as no newer ones can be built.
type Book struct {
	source Source
	wanted chan struct{} // wakes Run

	mu      sync.Mutex
	records *Records
	built   time.Time
	cost    time.Duration // time to build the records, excluding the wait for the cluster's state
	pending *refresh      // nil unless a refresh is requested or running
}

type refresh struct {
	began time.Time
	done  chan struct{}
}

// NewBook returns an empty book, which Run fills on demand.
func NewBook(source Source) *Book { return &Book{source: source, wanted: make(chan struct{}, 1)} }

// Run refreshes the records when queries find them stale, until ctx is done.
func (b *Book) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.wanted:
			b.refresh(ctx)
		}
	}
}

func (b *Book) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	var records *Records
	cluster, err := b.source.Cluster(ctx)
	began := time.Now()
	if err == nil { // otherwise the last records stay, and the next query tries again
		records = Build(cluster)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if records != nil {
		b.records, b.built, b.cost = records, time.Now(), time.Since(began)
	}
	close(b.pending.done)
	b.pending = nil
}

// Records returns the newest records, not to be modified. Without a leader it returns the last ones immediately.
// It fails only if there have never been any, and none arrive before ctx is done or the refresh times out.
func (b *Book) Records(ctx context.Context) (*Records, error) {
	if pending, deadline := b.requestRefresh(b.source.HasLeader()); pending != nil {
		if !deadline.IsZero() {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline)
			defer cancel()
		}
		select {
		case <-pending.done:
		case <-ctx.Done():
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.records == nil {
		return nil, errNoRecords
	}
	return b.records, nil
}

// requestRefresh returns the refresh that a query should wait for, if any, and until when. The deadline is zero if
// there are no records to fall back on.
func (b *Book) requestRefresh(hasLeader bool) (*refresh, time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	age := time.Since(b.built)
	if b.records != nil && (!hasLeader || age < max(freshFor, buildShare*b.cost)) {
		return nil, time.Time{}
	}
	if b.pending == nil {
		b.pending = &refresh{began: time.Now(), done: make(chan struct{})}
		b.wanted <- struct{}{} // never blocks: Run has received the previous request
	}
	switch {
	case b.records == nil:
		return b.pending, time.Time{}
	case age < warmFor:
		return b.pending, b.pending.began.Add(warmWait)
	}
	return b.pending, b.pending.began.Add(coldWait)
}
