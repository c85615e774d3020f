package network

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/backoff"
	"muster/node/leader"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/node/network/subset"
	"muster/offers/registry/gate"
	"muster/offers/view"
)

// The leader pauses after each build of the network map, so that changes are batched. The pause is the longest of a
// fixed minimum, a multiple of the build time, and a time per affected follower.
const (
	minBuildPause    = 20 * time.Millisecond
	buildPauseFactor = 4                      // the pause is at least this multiple of the build time
	maxScaledPause   = 500 * time.Millisecond // limits that multiple, because a starved leader measures long builds
	pausePerFollower = 250 * time.Microsecond // limits the leader to 4,000 updates per second
)

// The minimum time between builds for changes that can wait.
const batchIntervalPerNode, maxBatchInterval = time.Millisecond, 3 * time.Second

const (
	entriesPerProposal = 200
	maxProblems        = 20
	addressInterval    = 30 * time.Second // between checks of the followers' source addresses
)

// Cluster gives the leader access to the rest of the node.
type Cluster struct {
	Terms          *leader.Terms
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
	stored  *leader.Table[[]byte] // the allocated addresses
	pool    netip.Prefix
	log     *slog.Logger
	dirty   chan struct{}      // signals that an input of the map has changed; capacity 1
	batched chan struct{}      // the same for changes that can wait; see invalidateLater
	reports leader.MemberLimit // each changed report costs a Raft write

	selections leader.MemberLimit // see limitSelections
	slots      updateSlots
	transfers  transferLimits

	paused       atomic.Bool // see awaitAgents
	hasNodePorts atomic.Bool // the map has node ports, and therefore depends on the host ports of all tasks

	mu          sync.Mutex
	term        context.Context // canceled whenever this node is not the leader
	followers   map[netmap.NodeID]*follower
	subscribers subscribers
	latest      *snapshot // nil until one has been built in this term
	problems    []string
}

// NewLeader returns a Leader that takes addresses from pool, or from the default pools if pool is invalid.
func NewLeader(cluster Cluster, pool netip.Prefix, log *slog.Logger) *Leader {
	notLeading, cancel := context.WithCancel(context.Background())
	cancel()
	return &Leader{
		cluster: cluster, pool: pool, log: log, dirty: make(chan struct{}, 1), term: notLeading, slots: newUpdateSlots(),
		batched: make(chan struct{}, 1), transfers: newTransferLimits(),
		followers: map[netmap.NodeID]*follower{}, stored: leader.NewTable[[]byte](cluster.Terms, ipam.Store, gate.V0),
		reports:     leader.MemberLimit{Interval: time.Second / reportsPerSecond, Burst: reportBurst},
		selections:  leader.MemberLimit{Interval: time.Second / selectionsPerSecond, Burst: selectionBurst},
		subscribers: subscribers{map[*follower]bool{}, map[subset.Topic]map[*follower]bool{}},
	}
}

// Invalidate schedules a build of the map. Call it when the members or the definitions of the services have changed.
func (l *Leader) Invalidate() { notify(l.dirty) }

// invalidateLater schedules a build for a change that can wait, such as a joining node. Thousands of these come
// together, and a build takes time in proportion to the cluster, so these builds are less frequent in a large one.
func (l *Leader) invalidateLater() { notify(l.batched) }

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
	t := &term{Leader: l, current: previous}
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	for {
		err := t.run(ctx)
		if ctx.Err() != nil {
			return
		}
		l.setProblems([]error{fmt.Errorf("failed to update the network map: %w", err)})
		sleep(ctx, retry.Next())
	}
}

// term holds the state of the map builder for one leadership term.
type term struct {
	*Leader
	current *netmap.Map
	encoded *snapshot // the current map in encoded form; nil before the first build
}

// run loads the address allocations and rebuilds the network map after each change. After an error, the caller must
// call run again, because the allocations in memory may differ from the stored allocations.
func (t *term) run(ctx context.Context) error {
	stored, err := t.stored.List()
	if err != nil {
		return err
	}
	addresses, err := ipam.Load(stored, t.pool)
	if err != nil {
		return err
	}
	if t.current.Scope != nil || len(t.current.Nodes) == 0 && addresses.InUse() {
		if err := t.awaitAgents(ctx); err != nil {
			return err
		}
	}
	b := &builder{cluster: t.cluster, addresses: addresses, verified: map[netmap.NodeID]netip.Addr{}}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	startWatchers := sync.OnceFunc(func() {
		watcher.Go(func() { t.watchTasks(ctx) })
		watcher.Go(func() {
			for ; ctx.Err() == nil; sleep(ctx, addressInterval) {
				t.refreshAddresses()
				t.refreshVoters()
			}
		})
	})
	for first := true; ctx.Err() == nil; first = false {
		began := time.Now()
		requests, ingress := t.takeRequests(first)
		b.readPolicy()
		for _, r := range requests {
			r.apply(addresses)
		}
		// Skip this work if the cluster does not use the cluster network, the ingress or group settings.
		if ingress || len(b.groups)+len(t.current.Groups) > 0 || addresses.InUse() || len(t.current.Nodes) > 0 {
			startWatchers()
			waited, err := t.build(ctx, b)
			if err != nil {
				return err
			}
			affected := t.publish(t.encoded, requests)
			scaled := min(buildPauseFactor*(time.Since(began)-waited), maxScaledPause)
			sleep(ctx, max(minBuildPause, scaled, time.Duration(affected)*pausePerFollower))
		} else {
			t.publish(nil, requests)
		}
		t.awaitChange(ctx, began.Add(min(time.Duration(len(t.current.Nodes))*batchIntervalPerNode, maxBatchInterval)))
	}
	return ctx.Err()
}

// awaitChange returns when the map has to be built again. Changes that can wait do so until batchDue.
func (l *Leader) awaitChange(ctx context.Context, batchDue time.Time) {
	var due <-chan time.Time
	for {
		select {
		case <-l.batched:
			due = time.After(time.Until(batchDue))
			continue
		case <-ctx.Done():
		case <-l.dirty:
		case <-due:
		}
		return
	}
}

// build computes a new network map and stores any newly allocated addresses. It returns the time spent waiting instead
// of computing.
func (t *term) build(ctx context.Context, b *builder) (time.Duration, error) {
	called := time.Now()
	v, err := t.cluster.Views.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	next, hosts := b.nodes()
	t.markUnknownTasks(next, v, hosts)
	problems := b.addServices(next, t.current, v, hosts)
	if has := len(nodePorts(next)) > 0; !t.hasNodePorts.Swap(has) && has {
		t.Invalidate() // watchTasks has ignored host ports since the snapshot
	}
	base, entries := &netmap.Map{}, &replica.Table{}
	if t.encoded != nil {
		base, entries = t.current, t.encoded.table
	}
	changes, err := replica.Diff(base, next)
	if err != nil {
		return 0, err
	}
	canWait := entries.CanWait(replica.Update{Entries: changes}, "")
	entries = entries.WithChanges(changes)
	took := time.Since(began)
	if err := t.store(ctx, b.addresses); err != nil {
		return 0, fmt.Errorf("store addresses: %w", err)
	}
	if voters := t.cluster.Voters(); t.encoded == nil || len(changes) > 0 || !slices.Equal(voters, t.encoded.voters) {
		t.current, t.encoded = next, newSnapshot(next, entries, voters)
		t.encoded.canWait = canWait
	}
	t.setProblems(problems)
	return time.Since(called) - took, nil
}

// store writes the changed allocations to the replicated state.
func (l *Leader) store(ctx context.Context, addresses *ipam.State) error {
	changes, err := addresses.Changes()
	if err != nil {
		return err
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(changes)), entriesPerProposal) {
		err := l.stored.Update(ctx, func(tx *leader.Tx[[]byte]) error {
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
func (l *Leader) setProblems(problems []error) {
	texts := make([]string, len(problems))
	for i, err := range problems {
		texts[i] = err.Error()
	}
	slices.Sort(texts)
	texts = texts[:min(len(texts), maxProblems)]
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

// sleep returns after d, or when ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
