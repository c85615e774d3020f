package network

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/isolate/lib/backoff"
	"muster/isolate/network/cluster"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/p2p/identity"
)

var (
	errNoLeader      = errors.New("the cluster has no leader")
	errLeaderChanged = errors.New("the leader has changed")
)

// FollowerConfig connects a Follower to the rest of the node.
type FollowerConfig struct {
	Local   *LocalMap
	Locator link.LeaderLocator
	Dial    func(ctx context.Context, leader string) (net.Conn, error)
	Log     *slog.Logger
	Ingress bool // whether the node runs the ingress proxy

	SharesNetwork bool // see Machine.SharesNetwork

	// Report returns the network configuration that the node reports to the leader, and a channel that is closed when
	// it may have changed. Report is nil if the node does not take part in the cluster network.
	Report func(context.Context) (*ipam.Report, <-chan struct{}, error)
	// MachineAddress, if set, returns the address for the report, and a channel that is closed when it may have changed.
	MachineAddress func() (netip.Addr, <-chan struct{})
	// InQuorum reports whether the node may become the leader. The returned channel is closed when the answer may have
	// changed. Such a node replicates the network map even if it has the cluster network off, because a new leader
	// starts from its own copy.
	InQuorum func() (bool, <-chan struct{})
	// HasTenants is closed once the cluster has tenants. Every node then needs the map, which has their settings.
	HasTenants <-chan struct{}

	// The following fields are optional. Without Extent, the node always gets the whole map.
	Extent func() Extent
	Lookup func(context.Context, []netmap.Key) (replica.Entries, error) // queries the voters
	Flows  func() ([]cluster.Flow, error)                               // lists the machine's open connections

	// AcceptEntry needs the following fields.
	VerifyEntry func(signed []byte, entry any) error
	Epoch       func() uint64
	IsRemoved   func(identity.PeerID) bool
}

// Follower keeps this node's copy of the network map up to date.
type Follower struct {
	FollowerConfig
	demand  *demand
	missing chan struct{} // signals that the local map lacks a requested key; capacity 1
	needed  chan struct{} // signals that a new task rejects its clients until the next update; capacity 1
	offline atomic.Bool   // neither the leader nor a voter has answered the last request

	mu         sync.Mutex
	status     FollowerStatus
	replicated *netmap.Map                   // as the leader has sent it
	table      *replica.Table                // the entries of replicated
	lookedUp   *netmap.Map                   // the voters' responses; see publish
	presented  map[netmap.NodeID]signedEntry // see AcceptEntry
}

// FollowerStatus describes how current the local map is.
type FollowerStatus struct {
	Current bool  // the node is connected to the leader and has its map
	Err     error // why the map is not current, or why the leader rejected the node's report
}

// NewFollower returns a Follower that starts from the map in cfg.Local.
func NewFollower(cfg FollowerConfig) (*Follower, error) {
	saved, _ := cfg.Local.Map()
	m, presented := splitPresentedNodes(saved)
	entries, err := replica.Diff(&netmap.Map{}, m)
	if err != nil {
		return nil, err
	}
	f := &Follower{
		FollowerConfig: cfg, replicated: m, table: new(replica.Table).WithChanges(entries),
		demand: newDemand(m), missing: make(chan struct{}, 1), needed: make(chan struct{}, 1), presented: presented,
	}
	for _, e := range presented {
		f.Request(e.senderKey())
	}
	f.status.Err = errNoLeader
	return f, nil
}

// Status returns the follower's status.
func (f *Follower) Status() FollowerStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *Follower) replica() (*netmap.Map, *replica.Table) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.replicated, f.table
}

// setReplica publishes a map that the leader has sent.
func (f *Follower) setReplica(m *netmap.Map, table *replica.Table) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.offline.Store(false)
	if m == f.replicated {
		return
	}

	f.replicated = m
	f.table = table
	drain(f.needed)
	// The leader will never confirm or deny a node whose key has been evicted.
	maps.DeleteFunc(f.presented, func(_ netmap.NodeID, e signedEntry) bool { return !f.demand.has(e.senderKey()) })
	f.publish()
}

func (f *Follower) setStatus(s FollowerStatus) {
	f.mu.Lock()
	old := f.status
	f.status = s
	f.mu.Unlock()
	if s.Current && s.Err != nil && (old.Err == nil || old.Err.Error() != s.Err.Error()) {
		f.Log.Warn("the leader rejected this node's network report", "err", s.Err)
	}
}

// Run replicates the network map from the leader until ctx is done. Each iteration makes at most one connection.
//
// Invariants:
//   - The node has at most one connection to a leader.
//   - A disconnect changes only the status. The node keeps using the map that it has.
func (f *Follower) Run(ctx context.Context) error {
	// Lookups at the voters run alongside the loop, because they must work without a leader.
	var lookups sync.WaitGroup
	defer lookups.Wait()
	if f.Lookup != nil {
		lookups.Go(func() { f.lookUpMissing(ctx) })
	}

	retry := backoff.Backoff{Min: 50 * time.Millisecond, Max: 30 * time.Second}
	var previous link.Leadership // the leader that the node last tried to follow; zero before the first attempt
	for ctx.Err() == nil {
		// Stay idle until there is a leader and the node needs the map.
		in := f.readInputs()
		if !in.leaderKnown {
			f.setStatus(FollowerStatus{Err: errNoLeader})
			in.awaitChange(ctx, nil)
			continue
		}
		if !in.needsMap {
			in.awaitChange(ctx, nil)
			continue
		}

		// Wait for this node's turn, so that the nodes of a large cluster do not all connect to a new leader together.
		newLeader := in.leader != previous
		failover := newLeader && previous != link.Leadership{}
		if newLeader {
			if !f.awaitTurn(ctx, in.leader, failover) {
				continue
			}
			previous = in.leader
			retry.Reset()
		}

		// Follow the leader until the connection fails or the leader changes.
		err := f.follow(ctx, in.leader, failover)

		// Back off. The status must be read before it is overwritten: it shows whether the connection delivered a map.
		if f.Status().Current {
			retry.Reset()
		}
		f.setStatus(FollowerStatus{Err: err})
		f.Log.Debug("stopped following the network map", "peer", in.leader.Peer, "err", err)
		in.awaitChange(ctx, time.After(retry.Next()))
	}
	return nil
}

// followerInputs holds the facts that decide whether Run connects, and the channels that report their changes.
type followerInputs struct {
	leader      link.Leadership
	leaderKnown bool
	needsMap    bool

	// A channel is nil if its event can no longer affect the decision.
	leaderChanged <-chan struct{}
	roleChanged   <-chan struct{}
	firstTenant   <-chan struct{}
}

func (f *Follower) readInputs() followerInputs {
	var in followerInputs
	in.leaderChanged = f.Locator.Changed() // before Leader, so that a change between the two calls is not missed
	in.leader, in.leaderKnown = f.Locator.Leader()
	in.needsMap, in.roleChanged = f.needsMap()

	select {
	case <-f.HasTenants:
		in.needsMap = true
	default:
		in.firstTenant = f.HasTenants
	}
	return in
}

// awaitChange returns when an input may have changed, when ctx is done, or at the optional timeout.
func (in followerInputs) awaitChange(ctx context.Context, timeout <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-in.leaderChanged:
	case <-in.roleChanged:
	case <-in.firstTenant:
	case <-timeout:
	}
}

// needsMap reports whether this node has to replicate the network map. After the cluster network is turned off, the
// node keeps replicating until the leader has removed it from the map.
func (f *Follower) needsMap() (needed bool, changed <-chan struct{}) {
	if m, _ := f.Local.Map(); f.Report != nil || f.Ingress || f.SharesNetwork || m.Local() != nil {
		return true, nil
	}
	return f.InQuorum()
}

// follow connects to the leader and applies map updates until the connection closes. It returns the reason for the
// disconnect. The first of its four goroutines that fails stops the others.
func (f *Follower) follow(ctx context.Context, leader link.Leadership, failover bool) error {
	g, ctx := errgroup.WithContext(ctx)

	// Watch the leader before dialing, so that a change also interrupts the dial.
	g.Go(func() error { return f.awaitNewLeader(ctx, leader) })
	g.Go(func() error {
		conn, err := f.Dial(ctx, leader.Peer)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { abort(conn) }) // unblocks reads and writes

		// Read the table before applyUpdates can replace it. The leader's first update is relative to its digests.
		_, table := f.replica()
		g.Go(func() error { return f.sendRequests(ctx, conn, table.Digests()) })

		updates := make(chan update)
		g.Go(func() error { return readUpdates(ctx, conn, updates) })

		// Other nodes depend on the maps of quorum members and ingress nodes, so those catch up immediately.
		inQuorum, _ := f.InQuorum()
		mayDelayCatchUp := failover && !inQuorum && !f.Ingress
		return f.applyUpdates(ctx, updates, mayDelayCatchUp)
	})

	return g.Wait()
}

func (f *Follower) awaitNewLeader(ctx context.Context, leader link.Leadership) error {
	for {
		changed := f.Locator.Changed()
		if current, known := f.Locator.Leader(); known && current != leader {
			return errLeaderChanged
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}
