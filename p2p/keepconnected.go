package p2p

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	firstBackoff       = 200 * time.Millisecond
	lastBackoff        = 10 * time.Second
	maxConcurrentDials = 16
	minConnectPause    = 10 * time.Millisecond // minimum time between two passes of connectLoop
	nameDialDelay      = time.Second           // head start of a voter's IP addresses, which need one handshake fewer

	// In a large cluster, workers stagger their dials. Each constant below is multiplied by the cluster size to give
	// the period over which the dials are spread.
	leaderDialEach  = 500 * time.Microsecond // for dials to the leader
	reserveDialEach = 30 * time.Millisecond  // for dials to the other voters, and for dials through relays
	rescueDialEach  = 5 * time.Millisecond   // for dials to the other voters while no connected voter responds
	// failoverTime is how long the workers of a large cluster postpone their dials after losing a voter, so that the
	// dials do not compete with an election for CPU and network.
	failoverTime = 3 * time.Second
)

// target is a peer or an address that this node should be connected to.
type target struct {
	delay time.Duration // how long the connection must be missing before it is dialed
	after time.Time     // earliest time to dial; delays the dial by at most maxPostponement
	// dial connects to the target. Its parameter `missing` is how long this node has been disconnected from the target.
	dial func(ctx context.Context, missing time.Duration) error
}

// attempt holds the dial backoff for one target.
type attempt struct {
	since time.Time // when the connection was lost or the leader last changed
	next  time.Time
	retry backoff.Backoff
	busy  bool
}

// connectLoop maintains this node's connections to the voters. While it is cut off from them, it also dials the
// bootstrap addresses. The loop owns the backoff state. Each dial runs in its own goroutine, so that an unresponsive
// peer does not delay the others.
func (m *Mesh) connectLoop(ctx context.Context) error {
	attempts, finished := map[string]*attempt{}, make(chan *attempt)
	var leader identity.PeerID
	var followed bool
	for {
		changed := m.directory.CoreChanged()
		now, follows := m.directory.Leader(), m.followsLeader()
		if now != leader || follows != followed {
			// The leader has changed. Restart the dial delays, so that non-urgent dials do not add load during the
			// failover.
			for _, a := range attempts {
				a.since = time.Now()
			}
		}
		if a := attempts[string(now)]; now != leader && a != nil && !a.busy {
			// The node has just announced itself as the leader, so it is up again. Reset its dial backoff.
			delete(attempts, string(now))
		}
		leader, followed = now, follows
		next := m.dialWanted(attempts, finished, time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-m.redial:
		case <-next:
		case a := <-finished:
			a.busy, a.next = false, time.Now().Add(a.retry.Next())
		}
		backoff.Sleep(ctx, minConnectPause)
	}
}

// dialWanted starts the dials that are due. It returns a channel that fires when the next one is due, or nil.
func (m *Mesh) dialWanted(attempts map[string]*attempt, finished chan<- *attempt, now time.Time) <-chan time.Time {
	wait, busy := time.Duration(math.MaxInt64), 0
	wanted := m.wanted(now)
	for key, a := range attempts {
		if _, still := wanted[key]; a.busy {
			busy++
		} else if !still {
			delete(attempts, key)
		}
	}
	for key, t := range wanted {
		a := attempts[key]
		if a == nil {
			a = &attempt{since: now, next: now, retry: backoff.Backoff{Min: firstBackoff, Max: m.scaled(lastBackoff, 2*time.Millisecond)}}
			attempts[key] = a
		}
		delay := max(t.delay, min(t.after.Sub(a.since), t.delay+maxPostponement))
		switch due := max(a.next.Sub(now), a.since.Add(delay).Sub(now)); {
		case a.busy || busy >= maxConcurrentDials:
		case due > 0:
			wait = min(wait, due)
		default:
			busy++
			missing := now.Sub(a.since)
			a.busy = m.host.Go(func(ctx context.Context) {
				if err := t.dial(ctx, missing); err != nil {
					m.log.Debug("failed to connect", "to", key, "err", err)
				}
				select {
				case finished <- a:
				case <-ctx.Done():
				}
			})
		}
	}
	if wait == math.MaxInt64 {
		return nil
	}
	return time.After(wait)
}

// wanted returns the peers and addresses that this node should be connected to but is not.
func (m *Mesh) wanted(now time.Time) map[string]target {
	want := map[string]target{}
	voters := m.shuffled(m.directory.LastVoters())
	if i := slices.Index(voters, m.directory.AdmittedBy()); i > 0 && m.directory.Leader() == "" {
		voters[0], voters[i] = voters[i], voters[0] // dial the admitting voter first; it is probably still the leader
	}
	anyVoter, rank := slices.ContainsFunc(voters, m.connectedTo), 0
	responds := func(p identity.PeerID) bool { return m.connectedTo(p) && m.directory.Alive(p, now) }
	for _, p := range voters {
		if p == m.id.Peer || m.connectedTo(p) || m.host.IsRemoved(p) {
			continue
		}
		t := target{dial: func(ctx context.Context, missing time.Duration) error {
			return m.connect(ctx, p, missing >= m.spread(reserveDialEach))
		}}
		switch {
		case !m.inCrowd():
		case p == m.directory.Leader() && anyVoter && m.lostLeader(p):
			// The leader may have died. Delay redialing it until an election has had time to finish. A voter that is
			// still connected will report the new leader.
			t.delay = failoverTime + m.spread(leaderDialEach)
		case p == m.directory.Leader():
			t.delay = m.spread(leaderDialEach)
		case anyVoter && !slices.ContainsFunc(voters, responds):
			// The only connected voter may be a leader that has lost power, and its connection stays open for a while.
			t.delay = failoverTime + m.spread(rescueDialEach)
		case anyVoter:
			// This connection is not urgent, because the voter that is already connected will report any new leader.
			t.delay = 2*failoverTime + m.spread(reserveDialEach)
			t.after = m.afterSurge()
		default:
			// No voter is connected. Any single voter can report who the leader is, so dial the voters one after
			// another.
			t.delay = m.spread(leaderDialEach) + time.Duration(rank)*host.DialTimeout
			rank++
		}
		want[string(p)] = t
		for _, name := range m.namesToDial(p) {
			t := t
			t.delay += nameDialDelay + m.spread(reserveDialEach)
			t.dial = func(ctx context.Context, _ time.Duration) error { return m.bootstrap(ctx, name) }
			want[name] = t
		}
	}
	if m.probing(now) {
		for _, p := range m.probedPeers() {
			if _, voter := want[string(p)]; !voter && !m.connectedTo(p) {
				want[string(p)] = target{dial: func(ctx context.Context, _ time.Duration) error { return m.connect(ctx, p, true) }}
			}
		}
	}
	if !anyVoter && (!m.host.AnyConnected() || len(voters) > 0 && !m.directory.HasLiveLeader(now)) {
		for _, a := range m.cfg.Bootstrap {
			want[a] = target{dial: func(ctx context.Context, _ time.Duration) error { return m.bootstrap(ctx, a) }}
		}
	}
	return want
}

// partedLeader records the leader and term at the time when this node lost its connection to the leader.
type partedLeader struct {
	directory.Leadership
	at time.Time
}

// lostLeader reports whether p is the leader, and this node has lost a connection to p during the current term.
func (m *Mesh) lostLeader(p identity.PeerID) bool {
	lost := m.partedLeader.Load()
	l, _ := m.directory.Leadership()
	return lost != nil && lost.Leader == p && lost.Term == l.Term
}

// needs reports whether this node wants to stay connected to a peer.
func (m *Mesh) needs(id peer.ID, p identity.PeerID) bool {
	d, now := m.directory, time.Now()
	leader := d.Leader()
	return leader == m.id.Peer || d.IsVoter(p) || m.reach.IsRelay(id) || m.probing(now) ||
		d.Size() <= directory.SmallCluster && !d.HasLiveLeader(now) || // searchLoop would only redial the peer
		slices.ContainsFunc(m.host.OpenProtocols(id), func(name string) bool { return name == host.Relaying || isApplication(name) })
}

func (m *Mesh) connectedTo(p identity.PeerID) bool { return m.host.ConnectedTo(p) }

// connect dials a member at all its known addresses. If that fails and mayRelay is true, connect asks this node's other
// peers to relay a connection to the member.
func (m *Mesh) connect(ctx context.Context, p identity.PeerID, mayRelay bool, extraAddresses ...string) error {
	id, err := p.Decode()
	if err != nil {
		return err
	}
	if !m.directory.IsVoter(p) && m.rejectedByVoter() {
		return host.ErrDuplicateIdentity
	}
	if !m.host.HandshakeDone(id) {
		m.host.AddAddresses(id, append(m.addressesOf(p), extraAddresses...))
	}
	if err = m.host.Connect(ctx, id); mayRelay && needsRelay(err) && m.reach.DialThroughPeer(ctx, id) == nil {
		return m.host.Connect(ctx, id)
	}
	return err
}

// needsRelay reports whether a dial failed because there is no network path. A relay does not help with a slow peer.
func needsRelay(err error) bool {
	return errors.Is(err, host.ErrUnreachable) && !errors.Is(err, host.ErrHandshakePending)
}

// addressesOf returns all known addresses of a member. Besides the addresses in the member's record, it includes saved
// and mDNS addresses, which help if the member has moved.
func (m *Mesh) addressesOf(p identity.PeerID) []string {
	addrs := m.former.Addresses(p)
	if a := m.directory.RecordOf(p); a != nil {
		addrs = a.Addresses
	}
	return slices.Concat(addrs, m.host.Discovered.Addresses(p))
}

// knownPeers returns all other members that this node knows of, from the directory, saved addresses or mDNS. The order
// is random but stable.
func (m *Mesh) knownPeers() []identity.PeerID {
	all := m.directory.Addresses()
	m.host.Discovered.AddTo(all, time.Now())
	delete(all, m.id.Peer)
	return m.shuffled(slices.DeleteFunc(slices.Collect(maps.Keys(all)), m.host.IsRemoved))
}

// shuffled returns peers in an order that is random but the same on every call, so that different nodes prefer
// different peers.
func (m *Mesh) shuffled(peers []identity.PeerID) []identity.PeerID {
	return slices.SortedFunc(slices.Values(peers), func(a, b identity.PeerID) int {
		return cmp.Compare(maphash.Comparable(m.seed, a), maphash.Comparable(m.seed, b))
	})
}

// scaled returns max(least, each × cluster size).
func (m *Mesh) scaled(least, each time.Duration) time.Duration {
	return max(least, time.Duration(m.directory.Size())*each)
}

// inCrowd reports whether this node is a non-voter in a large cluster. Such nodes must stagger their actions, because
// thousands of them react to the same events.
func (m *Mesh) inCrowd() bool {
	return m.directory.Size() > directory.SmallCluster && !m.directory.IsVoter(m.id.Peer)
}

// spread returns a per-node delay that staggers an action across the workers of a large cluster. The parameter `each`
// is the average gap between nodes, so the delay is less than that gap times the cluster size. The delay is zero for
// voters and in small clusters.
func (m *Mesh) spread(each time.Duration) time.Duration {
	if !m.inCrowd() {
		return 0
	}
	size := m.directory.Size()
	return time.Duration(1+maphash.Comparable(m.seed, m.id.Peer)%directory.MaxNodes) * each * time.Duration(size) / directory.MaxNodes
}

// evictRemoved deletes removed members from the directory, closes their connections and rejects them from then on.
func (m *Mesh) evictRemoved(removed []identity.PeerID) {
	m.host.SetRemoved(removed) // first, so that handleAnnouncement does not add them again
	m.directory.DeleteRecords(removed)
	m.former.Delete(removed)
}
