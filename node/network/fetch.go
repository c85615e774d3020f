package network

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/subset"
)

const (
	// leaderFetchWait is how long a request waits for a connected leader before it also goes to the voters.
	leaderFetchWait = 500 * time.Millisecond
	lookupTimeout   = 5 * time.Second
	// wholeMapLease is how long a node keeps the whole map after FetchWhole.
	wholeMapLease = 5 * time.Minute
)

var errNoSource = errors.New("this node has only a part of the network map, and no voter is reachable")

// Extent tells how much of the map a node accepts.
type Extent int

// The extents.
const (
	WholeExtent   Extent = iota
	AutoExtent           // a partial map if the cluster is large
	PartialExtent        // a partial map in any cluster
)

// partRequest returns nil if the node needs the whole map. The channel is closed when its quorum role may have changed.
func (f *Follower) partRequest() (*partRequest, <-chan struct{}) {
	if f.Extent == nil || f.Ingress {
		return nil, nil
	}
	inQuorum, changed := f.InQuorum()
	keys, whole := f.demand.current(time.Now())
	if extent := f.Extent(); extent != WholeExtent && !inQuorum && !whole {
		return &partRequest{Keys: keys, Always: extent == PartialExtent}, changed
	}
	return nil, changed
}

// Request adds keys to the local map in the background. The map then follows their changes.
func (f *Follower) Request(keys ...netmap.Key) {
	m, _ := f.Local.Map()
	if m.Scope == nil {
		return
	}
	if f.demand.add(time.Now(), keys); !m.Covers(keys...) {
		notify(f.missing)
	}
}

// Keep makes the map keep an entry that is in use, even if its service leaves the site or the map becomes partial.
func (f *Follower) Keep(k netmap.Key) { f.demand.keep(time.Now(), k) }

// Fetch is like Request, but waits until the local map covers the keys. It fails immediately if the node is known to be
// offline.
func (f *Follower) Fetch(ctx context.Context, keys ...netmap.Key) error {
	for _, k := range keys {
		if !isValidKey(k) {
			return fmt.Errorf("key %.80q is too long or not valid UTF-8", k)
		}
	}
	f.Request(keys...)
	if m, _ := f.Local.Map(); !m.Covers(keys...) && f.offline.Load() {
		return errNoSource
	}
	return f.await(ctx, func(m *netmap.Map) bool { return m.Covers(keys...) })
}

// FetchWhole waits until the node has the whole map, which it then keeps for a few minutes.
func (f *Follower) FetchWhole(ctx context.Context) error {
	f.demand.keepWhole(time.Now().Add(wholeMapLease))
	if m, _ := f.Local.Map(); m.Scope != nil && !f.Status().Current {
		return errNoLeader
	}
	return f.await(ctx, func(m *netmap.Map) bool { return m.Scope == nil })
}

func (f *Follower) await(ctx context.Context, done func(*netmap.Map) bool) error {
	for {
		m, changed := f.Local.Map()
		if done(m) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("fetch entries of the network map: %w", ctx.Err())
		case <-changed:
		}
	}
}

// missingKeys returns the requested keys that the local map does not cover.
func (f *Follower) missingKeys() []netmap.Key {
	m, _ := f.Local.Map()
	keys, _ := f.demand.current(time.Now())
	return slices.DeleteFunc(keys, func(k netmap.Key) bool { return m.Covers(k) })
}

// lookUpMissing sends the keys that the leader has not answered to the voters, until ctx is done.
func (f *Follower) lookUpMissing(ctx context.Context) {
	retry := backoff.Backoff{Min: 200 * time.Millisecond, Max: 5 * time.Second}
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.missing:
		}
		f.purgePresented() // the key of a presented node is missing, so this repeats while there is one
		keys := f.missingKeys()
		if f.Status().Current {
			backoff.Sleep(ctx, leaderFetchWait)
		}
		if m, _ := f.Local.Map(); m.Covers(keys...) {
			f.offline.Store(false)
			continue
		}
		err := f.lookUp(ctx, f.missingKeys())
		m, _ := f.Local.Map()
		if f.offline.Store(err != nil && !m.Covers(keys...)); err == nil {
			retry.Reset()
			continue
		}
		f.Log.Debug("failed to fetch entries of the network map from the voters", "err", err)
		backoff.Sleep(ctx, retry.Next())
		notify(f.missing)
	}
}

func (f *Follower) lookUp(ctx context.Context, keys []netmap.Key) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	f.mu.Lock()
	replace := f.lookedUp != nil && len(f.lookedUp.Scope.Keys) >= 2*maxKeys // at least half of them have been evicted
	f.mu.Unlock()
	if replace {
		keys, _ = f.demand.current(time.Now())
	}
	entries, err := f.Lookup(ctx, keys)
	if err != nil {
		return err
	}
	found, err := replica.Apply(&netmap.Map{}, entries)
	if err != nil {
		return err
	}
	if found.Scope == nil {
		return errors.New("the response has no scope")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lookedUp != nil && !replace {
		found = subset.Merge(found, f.lookedUp)
	}
	f.lookedUp = found
	f.publish()
	return nil
}

// publish sets the local map. It includes the voters' responses until the leader has answered the same keys. The caller
// must hold f.mu.
func (f *Follower) publish() {
	m := f.replicated
	if f.lookedUp != nil {
		keys, _ := f.demand.current(time.Now())
		if slices.ContainsFunc(keys, func(k netmap.Key) bool { return f.lookedUp.Covers(k) && !m.Covers(k) }) {
			m = subset.Merge(m, f.lookedUp)
		} else {
			f.lookedUp = nil
		}
	}
	m = keepUnknownTasks(f.Local.FromLeader(), f.withPresentedNodes(m))
	if m == f.replicated {
		f.Local.setWithEntries(m, f.table)
	} else {
		f.Local.Set(m)
	}
}
