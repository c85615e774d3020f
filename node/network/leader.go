package network

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/sets"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// The leader pauses after each change of the network map, so that further changes are batched.
const (
	minUpdatePause   = 20 * time.Millisecond
	pausePerFollower = 250 * time.Microsecond // limits the leader to 4,000 updates per second
)

const (
	entriesPerProposal = 200
	addressInterval    = 30 * time.Second // between checks of the followers' source addresses
)

// Cluster gives the leader access to the rest of the node.
type Cluster struct {
	Terms          *feature.Terms
	Views          Views
	MachineAddress func(netmap.NodeID) netip.Addr
	RemoteIP       func(netmap.NodeID) netip.Addr // the source address of a direct connection, if there is one
	Voters         func() []netmap.NodeID
}

// Views provides the leader's view of the tasks.
type Views interface {
	Snapshot(context.Context) (*view.View, error)
	Watch(context.Context) (w *link.Watch, done func(), err error)
}

// Leader builds the network map and sends it to the other nodes while this node is the cluster's leader.
type Leader struct {
	cluster Cluster
	stored  *feature.Table[[]byte] // the allocated addresses
	pool    netip.Prefix
	log     *slog.Logger
	dirty   chan struct{}       // signals that staleInputs or pending has grown; capacity 1
	reports feature.MemberLimit // each changed report costs a Raft write

	selections feature.MemberLimit // see limitSelections
	slots      updateSlots
	transfers  transferLimits

	paused atomic.Bool // see awaitAgents

	mu          sync.Mutex
	term        context.Context // canceled whenever this node is not the leader
	followers   map[netmap.NodeID]*follower
	subscribers subscribers
	latest      *Snapshot // nil until one has been built in this term
	staleInputs sets.Set[input]
	pending     sets.Set[*follower] // those whose latest requests have not been applied to the map yet
	problems    []string
}

// NewLeader returns a Leader that takes addresses from pool, or from the default pools if pool is invalid.
func NewLeader(cluster Cluster, pool netip.Prefix, log *slog.Logger) *Leader {
	notLeading, cancel := context.WithCancel(context.Background())
	cancel()
	return &Leader{
		cluster: cluster, pool: pool, log: log, dirty: make(chan struct{}, 1), term: notLeading, slots: newUpdateSlots(),
		transfers: newTransferLimits(),
		followers: map[netmap.NodeID]*follower{}, stored: feature.NewTable[[]byte](cluster.Terms, ipam.Store),
		reports:    feature.MemberLimit{Interval: time.Second / reportsPerSecond, Burst: reportBurst},
		selections: feature.MemberLimit{Interval: time.Second / selectionsPerSecond, Burst: selectionBurst},
	}
}

// Invalidate schedules a Builder.Recheck.
func (l *Leader) Invalidate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.staleInputs.Add(input{})
	notify(l.dirty)
}

// ObserveCommit schedules an update if a committed operation may have changed an input of the map. When a new CA starts
// issuing, it has the entries of the followers signed again.
func (l *Leader) ObserveCommit(op *registry.Op) {
	inputs := changedInputs(op)
	if len(inputs) == 0 && op.GetIssueAnew() == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range inputs {
		l.staleInputs.Add(in)
	}
	notify(l.dirty)
	if op.GetIssueAnew() != nil {
		for _, f := range l.followers {
			notify(f.wake)
		}
	}
}

// Problems returns messages that explain why virtual IPs are missing from the network map, or why the map cannot be
// built.
func (l *Leader) Problems() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.problems
}

// Lead builds the map until ctx is done. previous is this node's copy of the previous leader's map.
func (l *Leader) Lead(ctx context.Context, previous *netmap.Map) {
	l.mu.Lock()
	l.term, l.latest, l.problems = ctx, nil, nil
	l.mu.Unlock()
	c := l.cluster
	sources := Sources{
		Read: c.Terms.Read, MachineAddress: c.MachineAddress, RemoteIP: c.RemoteIP, Voters: c.Voters,
	}
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	for {
		b, err := NewBuilder(sources, l.pool, previous)
		if err == nil {
			err = l.maintainMap(ctx, b)
		}
		if ctx.Err() != nil {
			return
		}
		if b != nil {
			previous = b.Map()
		}
		l.setProblems([]string{"failed to update the network map: " + err.Error()})
		backoff.Sleep(ctx, retry.Next())
	}
}

// maintainMap passes all changes to b and publishes the results, until that fails or ctx is done.
func (l *Leader) maintainMap(ctx context.Context, b *Builder) error {
	if b.previous.Scope != nil || len(b.previous.Nodes) == 0 && b.addresses.InUse() {
		if err := l.awaitAgents(ctx); err != nil {
			return err
		}
	}
	if err := l.awaitFirstUse(ctx, b); err != nil {
		return err
	}
	l.resubmitRequests()
	for {
		err := l.followView(ctx, b)
		if !errors.Is(err, link.ErrSlowPeer) && !errors.Is(err, link.ErrWatchEnded) {
			return err
		}
		backoff.Sleep(ctx, minUpdatePause)
	}
}

// awaitFirstUse returns once the cluster uses the cluster network, the ingress or group settings.
func (l *Leader) awaitFirstUse(ctx context.Context, b *Builder) error {
	used := b.addresses.InUse() || len(b.previous.Nodes)+len(b.previous.Groups) > 0
	l.resubmitRequests()
	for {
		requests, _ := l.takeChanges() // the first update reads all inputs
		l.cluster.Terms.Read(func(s *registry.State) { used = used || len(s.Entries(tenant.Store)) > 0 })
		if used || slices.ContainsFunc(requests, func(r *pendingRequest) bool { return r.Report != nil || r.Ingress }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-l.dirty:
		}
	}
}

// followView updates the map for as long as one watch of the view lasts.
func (l *Leader) followView(ctx context.Context, b *Builder) error {
	w, done, err := l.cluster.Views.Watch(ctx)
	if err != nil {
		return err
	}
	defer done()
	b.SetView(w.Snapshot)
	w.Snapshot = nil // the watch can last for the whole term
	refresh := time.NewTicker(addressInterval)
	defer refresh.Stop()
	for ctx.Err() == nil {
		events, err := w.Drain()
		if err != nil {
			return err
		}
		for _, e := range events {
			b.ObserveEvent(e)
		}
		if err := l.updateMap(ctx, b); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-w.Ready():
		case <-l.dirty:
		case <-refresh.C:
			l.refreshAddresses()
			l.refreshVoters()
		}
	}
	return ctx.Err()
}

// updateMap applies the pending changes and publishes the result. It then pauses, unless the map is unchanged.
func (l *Leader) updateMap(ctx context.Context, b *Builder) error {
	requests, inputs := l.takeChanges()
	for _, in := range inputs {
		b.markStale(in)
	}
	for _, r := range requests {
		if err := b.Register(r.from.id, r.Report, r.observed); err != nil {
			r.problem = err.Error()
		}
	}
	if !b.Stale() {
		return nil
	}
	old := b.latest
	next, err := b.Update(time.Now(), func(changes map[string][]byte) error { return l.store(ctx, changes) })
	if err != nil {
		return err
	}
	l.setProblems(b.Problems())
	affected := l.publish(next, requests)
	if next != old {
		backoff.Sleep(ctx, max(minUpdatePause, time.Duration(affected)*pausePerFollower))
	}
	return nil
}

// store writes changed allocations to the replicated state.
func (l *Leader) store(ctx context.Context, changes map[string][]byte) error {
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(changes)), entriesPerProposal) {
		err := l.stored.Update(ctx, func(tx *feature.Tx[[]byte]) error {
			for _, key := range keys {
				if changes[key] == nil {
					tx.Delete(key)
				} else {
					tx.Put(key, changes[key])
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// setProblems records the current problems, and logs those that are new.
func (l *Leader) setProblems(texts []string) {
	l.mu.Lock()
	old := l.problems
	l.problems = texts
	l.mu.Unlock()
	for _, text := range texts {
		if !slices.Contains(old, text) {
			l.log.Warn("network map is incomplete", "err", text)
		}
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func drain(c chan struct{}) {
	select {
	case <-c:
	default:
	}
}
