package nameserver

import (
	"context"
	"time"

	"muster/node/network/dns/record"
)

const (
	firstRecordsWait = 2 * time.Second // how long a query waits for records if there are none to fall back on
	fallbackValidFor = 200 * time.Millisecond
)

// Records provides the daemon's records of .mesos names.
type Records interface {
	liveRecords
	// Snapshot returns the entries of all names, or nil if this node has only some of the entries.
	Snapshot() map[string]record.Entry
}

type liveRecords interface {
	// Lookup returns the DNS entry of a name. If ctx is done before a refresh completes, Lookup returns the last known
	// entry, if any. The refresh continues in the background.
	Lookup(ctx context.Context, name string) (record.Entry, error)
	// IsLive reports whether Lookup can be expected to return current entries. It does not block.
	IsLive() bool
}

// mesosZone resolves .mesos names from the best source that is available.
type mesosZone struct {
	live  liveRecords
	saved *savedRecords // nil if the cluster network is off
}

// lookup returns the DNS entry of a canonical name. It prefers up-to-date records from the daemon, followed by the
// network map x, which may be nil. As a last resort it uses the daemon's stale records or the records on disk,
// whichever are newer.
func (z *mesosZone) lookup(ctx context.Context, name string, x *mapIndex) (record.Entry, error) {
	if x.hasLocality(name) { // the other sources list the instances of all sites
		e, _ := x.mesosEntry(name)
		e.ValidFor = fallbackValidFor
		return e, nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstRecordsWait)
	defer cancel()
	if z.saved == nil {
		return z.live.Lookup(ctx, name)
	}
	e, err := z.lookupLive(ctx, name, record.WarmWait)
	current := err == nil && e.IsCurrent() && z.live.IsLive()
	if current && e.Exists {
		return e, nil
	}
	// The map also takes precedence over a denial. After a restart of all daemons, the live records lack an agent's
	// tasks until it has re-registered.
	if fromMap, known := x.mesosEntry(name); known && (fromMap.Exists || !current) {
		fromMap.ValidFor = fallbackValidFor
		return fromMap, nil
	}
	if current {
		return e, nil
	}
	saved, known := z.saved.get(name)
	if !known {
		e, err = z.live.Lookup(ctx, name)
		z.saved.put(name, e)
		return e, err
	}
	e, err = z.lookupLive(ctx, name, record.ColdWait)
	if err == nil && (e.IsCurrent() || e.Age <= saved.Age && !e.Unconfirmed) {
		return e, nil
	}
	saved.Leaderless, saved.ValidFor = true, fallbackValidFor
	return saved, nil
}

// lookupLive looks up a name in the daemon's records. It waits for a refresh only if the refresh is likely to succeed.
func (z *mesosZone) lookupLive(ctx context.Context, name string, wait time.Duration) (record.Entry, error) {
	if !z.live.IsLive() {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	e, err := z.live.Lookup(ctx, name)
	z.saved.put(name, e)
	return e, err
}
