package dns

import (
	"context"
	"errors"
	"sync"
	"time"

	"muster/node/network/dns/record"
)

const (
	freshFor     = time.Second
	missFreshFor = 50 * time.Millisecond // cache lifetime for an unknown name, whose task may have just started
	buildShare   = 4                     // records are cached for at least buildShare × the time taken to build them

	// validPerMachine scales the cache lifetime of a DNS entry with the size of the cluster. An entry is valid for at
	// least this duration times the number of machines. Even if all machines keep resolving one name, they then send at
	// most 2,000 requests per second in total.
	validPerMachine = 500 * time.Microsecond

	// checkPerMachine scales the refresh interval with the size of the cluster. Refreshes are at least this duration
	// times the number of machines apart, because a refresh may read the data of every machine.
	checkPerMachine = 400 * time.Microsecond
	// maxCheckInterval limits that time, which adds to how long the address of a stopping instance stays in use.
	maxCheckInterval = 1250 * time.Millisecond
)

var errNoRecords = errors.New("this node has no DNS records yet: it has not reached a leader since it started")

// Source provides the cluster's state.
type Source interface {
	// Cluster returns the current state. It waits for a leader until ctx is done. Calls do not overlap.
	Cluster(ctx context.Context) (Cluster, error)
	// HasLeader reports whether Cluster can be expected to succeed. It does not block.
	HasLeader() bool
}

// RecordCache caches the DNS records. It refreshes them only when they are queried, so an idle node does no work. If a
// refresh fails, it keeps serving the old records.
type RecordCache struct {
	source Source
	wanted chan struct{} // wakes Run

	mu      sync.Mutex
	zone    snapshot
	pending *record.Refresh // nil unless a refresh is requested or running
}

// snapshot pairs a DNS index with the time at which the index was last known to be current. The index is nil before the
// first refresh.
type snapshot struct {
	*index
	at time.Time
}

// NewRecordCache returns an empty DNS record cache. Run fills the cache on demand.
func NewRecordCache(source Source) *RecordCache {
	return &RecordCache{source: source, wanted: make(chan struct{}, 1)}
}

// Run refreshes the records when queries find them stale, until ctx is done.
func (b *RecordCache) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.wanted:
			b.refresh(ctx)
		}
	}
}

func (b *RecordCache) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, record.RefreshTimeout)
	defer cancel()
	// No lock is needed to read b.zone, because only Run writes it. After an error the old zone is kept, and the next
	// query requests another refresh.
	zone := b.zone
	if cluster, err := b.source.Cluster(ctx); err == nil {
		if zone.index == nil || !sameRecords(zone.cluster, cluster) {
			cluster.View = cluster.View.WithoutCompletedTasks()
			zone.index = newIndex(cluster, zone.index)
		} else {
			// No records were rebuilt, so reset the measured build time. Otherwise one expensive build would keep
			// delaying later refreshes.
			zone.cost.Store(0)
		}
		zone.at = time.Now()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.zone = zone
	b.pending.Finish()
	b.pending = nil
}

// Records returns all current DNS records, which the caller must not modify. Without a leader it returns the last known
// records. If there are none yet, it waits for the first refresh, and fails if that refresh times out or ctx is done.
func (b *RecordCache) Records(ctx context.Context) (*Records, error) {
	zone, err := b.newerThan(ctx, freshFor)
	if err != nil {
		return nil, err
	}
	return zone.whole(), nil
}

// Lookup returns the DNS records of a name for the given client. Like Records, it may wait for a refresh, and it fails
// only if no records are available.
func (b *RecordCache) Lookup(ctx context.Context, name string, c Client) (record.Entry, error) {
	name, maxAge := record.Canonical(name), freshFor
	zone, err := b.newerThan(ctx, maxAge)
	if err != nil {
		return record.Entry{}, err
	}
	e := zone.entry(name, c)
	if !e.Exists {
		maxAge = missFreshFor
		if zone, err = b.newerThan(ctx, maxAge); err != nil {
			return record.Entry{}, err
		}
		e = zone.entry(name, c)
	}
	e.Age, e.Leaderless = time.Since(zone.at), !b.source.HasLeader()
	e.Unconfirmed = !e.Exists && zone.cluster.isRecovering()
	forSize := min(time.Duration(zone.cluster.size())*validPerMachine, record.TTL*time.Second)
	switch {
	case e.Leaderless:
		e.ValidFor = max(freshFor, forSize)
	case e.Age > record.WarmFor:
		// The refresh is still fetching the leader's view, so the client should ask again soon.
		e.ValidFor = record.WarmWait
	default:
		e.ValidFor = max(maxAge-e.Age, missFreshFor, forSize)
	}
	return e, nil
}

// current returns the zone without refreshing it.
func (b *RecordCache) current() snapshot {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.zone
}

// newerThan returns the zone, after refreshing it if it is at least maxAge old.
func (b *RecordCache) newerThan(ctx context.Context, maxAge time.Duration) (snapshot, error) {
	pending, deadline := b.requestRefresh(b.source.HasLeader(), maxAge)
	pending.Wait(ctx, deadline)
	zone := b.current()
	if zone.index == nil {
		return snapshot{}, errNoRecords
	}
	return zone, nil
}

// requestRefresh starts a refresh if the records are stale. It returns the refresh that the query should wait for, if
// any, and a deadline for waiting. The deadline is zero, meaning none, if there are no older records to serve instead.
func (b *RecordCache) requestRefresh(hasLeader bool, maxAge time.Duration) (*record.Refresh, time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.zone.index != nil {
		maxAge = max(maxAge, min(time.Duration(b.zone.cluster.size())*checkPerMachine, maxCheckInterval))
		if !hasLeader || time.Since(b.zone.at) < max(maxAge, buildShare*time.Duration(b.zone.cost.Load())) {
			return nil, time.Time{}
		}
	}
	if b.pending == nil {
		b.pending = record.NewRefresh()
		// This send never blocks, because Run has already received the previous request.
		b.wanted <- struct{}{}
	}
	if b.zone.index == nil {
		return b.pending, time.Time{}
	}
	return b.pending, b.pending.Deadline(time.Since(b.zone.at))
}
