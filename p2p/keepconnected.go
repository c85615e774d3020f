package p2p

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	firstBackoff       = 200 * time.Millisecond
	lastBackoff        = 10 * time.Second
	maxConcurrentDials = 16
	tag                = "muster"
	overlayPeerDivisor = 5 // in clusters larger than MaxPeers, a node chooses MaxPeers divided by this many non-voters
)

// attempt holds the dial backoff for one peer or address.
type attempt struct {
	pause time.Duration
	next  time.Time
	busy  bool
}

// outcome is the result of a dial.
type outcome struct {
	key string
	err error
}

// connectLoop maintains this node's connections. In a small cluster it connects to every member, and in a large one to
// the voters and a sample of the others. While no member is connected, it also dials the bootstrap addresses. The loop
// owns the backoff state. Each dial runs in its own goroutine, so that an unresponsive peer does not delay the others.
func (m *Mesh) connectLoop(ctx context.Context) error {
	attempts, outcomes := map[string]*attempt{}, make(chan outcome)
	saved := time.Now()
	for {
		now := time.Now()
		next := m.dialWanted(attempts, outcomes, now)
		m.host.CloseStrangers()
		if now.Sub(saved) > savePeersInterval {
			m.savePeers()
			saved = now
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.redial:
		case o := <-outcomes:
			a := attempts[o.key]
			a.busy = false
			if o.err == nil {
				*a = attempt{pause: firstBackoff}
			} else {
				a.next = time.Now().Add(a.pause/2 + rand.N(a.pause))
				a.pause = min(2*a.pause, lastBackoff)
			}
		case <-time.After(max(time.Until(next), directory.MinPause)):
		}
	}
}

// dialWanted starts the dials that are due and returns when the next one is due.
func (m *Mesh) dialWanted(attempts map[string]*attempt, outcomes chan<- outcome, now time.Time) time.Time {
	next, busy := now.Add(lastBackoff), 0
	wanted := m.wanted()
	for key, a := range attempts {
		if a.busy {
			busy++
		} else if wanted[key] == nil {
			delete(attempts, key)
		}
	}
	for key, dial := range wanted {
		a := attempts[key]
		if a == nil {
			a = &attempt{pause: firstBackoff}
			attempts[key] = a
		}
		switch {
		case a.busy || busy >= maxConcurrentDials:
		case now.Before(a.next):
			next = earlier(next, a.next)
		default:
			busy++
			a.busy = m.host.Go(func(ctx context.Context) {
				select {
				case outcomes <- outcome{key, dial(ctx)}:
				case <-ctx.Done():
				}
			})
		}
	}
	return next
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// wanted returns a dial function for each peer or address that this node should be connected to but is not.
func (m *Mesh) wanted() map[string]func(context.Context) error {
	all := m.directory.Addresses()
	m.former.Note(all, time.Now())
	m.host.Sightings.AddTo(all, time.Now())
	m.directory.SetOverlay(len(all) > m.cfg.MaxPeers)
	want := map[string]func(context.Context) error{}
	now := time.Now()
	met := m.host.Connected()
	lost := directory.Turn(m.former.Except(all, now), now)
	for _, p := range slices.Concat(m.choosePeers(slices.Collect(maps.Keys(all)), met, now), m.directory.Doubtful(now), lost) {
		if met[p] || m.host.IsRemoved(p) {
			continue
		}
		id, err := p.Decode()
		if err != nil {
			continue
		}
		addrs := all[p]
		if addrs == nil {
			addrs = m.former.Addresses(p)
		}
		want[string(p)] = func(ctx context.Context) error {
			m.host.NoteAddresses(id, addrs)
			return m.host.Meet(ctx, id)
		}
	}
	m.fullyConnected.Store(len(all) > m.cfg.MaxPeers && len(want) == 0)
	if len(met) == 0 {
		for _, a := range slices.Concat(m.cfg.Bootstrap, m.formerAddresses(all, now)) {
			want[a] = func(ctx context.Context) error { return m.bootstrap(ctx, a) }
		}
	}
	return want
}

// formerAddresses returns the addresses of one known member, cycling through the members over time. A different member
// may be there now, for example after a lost cluster was restored on a new machine.
func (m *Mesh) formerAddresses(all map[identity.PeerID][]string, now time.Time) (places []string) {
	for _, p := range directory.Turn(slices.Sorted(maps.Keys(all)), now) {
		for _, a := range host.DirectAddrs(all[p]) {
			if at, ok := host.TextHostPort(a); ok && !slices.Contains(places, at) {
				places = append(places, at)
			}
		}
	}
	return places
}

var peerChoiceSeed = maphash.MakeSeed()

// choosePeers returns the members to stay connected to. In a small cluster, that is all of them. Otherwise it is the
// voters and a sample of the others, preferring those already connected; about as many nodes choose this one. The
// sample is stable while its members are being dialed, because a changing sample would create extra connections.
func (m *Mesh) choosePeers(all []identity.PeerID, met map[identity.PeerID]bool, now time.Time) []identity.PeerID {
	if len(all) <= m.cfg.MaxPeers {
		return all
	}
	l, _ := m.directory.Leadership()
	living := m.directory.Living(now)
	type place struct {
		rank int
		lot  uint64
	}
	places := make(map[identity.PeerID]place, len(all))
	for _, p := range all {
		at := place{3, maphash.Comparable(peerChoiceSeed, [2]identity.PeerID{m.id.Peer, p})}
		switch {
		case slices.Contains(l.Voters, p):
			at.rank = 0
		case met[p]:
			at.rank = 1
		case living[p]:
			at.rank = 2
		}
		places[p] = at
	}
	slices.SortFunc(all, func(a, b identity.PeerID) int {
		return cmp.Or(cmp.Compare(places[a].rank, places[b].rank), cmp.Compare(places[a].lot, places[b].lot))
	})
	return all[:min(len(all), len(l.Voters)+max(1, m.cfg.MaxPeers/overlayPeerDivisor))]
}

// bootstrap connects to the peer at an address, whose ID is not known in advance.
func (m *Mesh) bootstrap(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, host.MeetTimeout)
	defer cancel()
	info, err := host.WhoIsAt(ctx, m.host.Libp2p(), addr, m.cfg.transports())
	if err != nil {
		m.log.Debug("failed to connect to bootstrap address", "address", addr, "err", err)
		return err
	}
	if info.ID == m.self {
		return host.ErrSelf
	}
	if err := m.host.Libp2p().Connect(ctx, info); err != nil {
		return err
	}
	return m.host.Meet(ctx, info.ID)
}

// evictRemoved deletes removed members from the directory, closes their connections and rejects them from then on.
func (m *Mesh) evictRemoved(removed []identity.PeerID) {
	m.directory.ForgetAll(removed)
	m.former.Forget(removed)
	m.host.Remove(removed)
}

// busyGrace is how much longer to wait for a peer's heartbeats while other data is arriving from it. On a slow link,
// heartbeats can wait for seconds behind a large transfer, and closing the connection would restart that transfer.
const busyGrace = 15 * time.Second

// watchLiveness periodically re-evaluates which peers are alive. It closes the connections of peers that stay
// unresponsive, so that streams to them fail and callers can fail over.
func (m *Mesh) watchLiveness(ctx context.Context) error {
	var busy map[identity.PeerID]time.Time // when each peer that is still sending data first missed its heartbeats
	for {
		now, before := time.Now(), busy
		silent, next := m.directory.Expire(now)
		busy = make(map[identity.PeerID]time.Time, len(silent))
		for _, p := range silent {
			id, err := p.Decode()
			if err != nil {
				continue
			}
			if since := cmp.Or(before[p], now); now.Sub(since) < busyGrace && now.Sub(m.host.Heard(id)) < m.cfg.AliveTimeout {
				busy[p] = since
				continue
			}
			m.log.Info("closing connection to unresponsive peer", "peer", p)
			m.host.Go(func(context.Context) { _ = m.host.Libp2p().Network().ClosePeer(id) })
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(next)):
		}
	}
}
