package p2p

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Multicast DNS is used sparingly, because every node on a LAN receives every query and every response. A node sends
// queries only after it has had no leader for a while. In a large cluster, only the voters respond.

const (
	addressCheckInterval = 5 * time.Second        // how often to check whether this node's addresses have changed
	browseAfter          = time.Second            // how long a node waits without a leader before it queries
	browseAfterEach      = 500 * time.Millisecond // average delay between queries from different workers
)

// watchAddresses announces a new record when this node's addresses change, and runs multicast DNS.
func (m *Mesh) watchAddresses(ctx context.Context) error {
	advertiser, browser := toggle{start: m.advertise}, toggle{start: func() func() { return m.browse(ctx) }}
	defer advertiser.set(false)
	defer browser.set(false)
	addrs, ledAt := host.Dialable(m.host.Libp2p().Addrs()), time.Now()
	for leaderless := true; ; {
		changed, now := m.directory.CoreChanged(), time.Now()
		if current := host.Dialable(m.host.Libp2p().Addrs()); !slices.Equal(addrs, current) {
			m.log.Info("node addresses changed", "before", addrs, "now", current)
			addrs = current
			advertiser.set(false)
			browser.set(false)
			m.republishRecord()
		}
		if !leaderless {
			ledAt = now
		}
		leaderless = !m.leads() && !m.followsLeader()
		wait, untilBrowse := addressCheckInterval, ledAt.Add(browseAfter+m.spread(browseAfterEach)).Sub(now)
		if leaderless && untilBrowse > 0 {
			wait = min(wait, untilBrowse)
		}
		if !m.cfg.NoMDNS {
			browser.set(leaderless && untilBrowse <= 0)
			// A node that has just joined does not know the cluster size until the leader has sent its first update.
			fed, _ := m.directory.FeedState(now)
			small := m.directory.Size() <= directory.SmallCluster && (fed || m.probing(now) || browser.on() || advertiser.on())
			advertiser.set(small || m.directory.IsVoter(m.id.Peer))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// toggle starts and stops a background activity.
type toggle struct {
	start func() (stop func())
	stop  func() // nil while the activity is off
}

func (t *toggle) on() bool { return t.stop != nil }

func (t *toggle) set(on bool) {
	switch {
	case on && !t.on():
		t.stop = t.start()
	case !on && t.on():
		t.stop()
		t.stop = nil
	}
}

// advertise responds to multicast DNS queries until stop is called. If multicast is unavailable, as in some containers
// and restricted networks, the mesh works without it.
func (m *Mesh) advertise() (stop func()) {
	stop, err := m.host.Advertise()
	if err != nil {
		m.log.Info("multicast DNS discovery is unavailable", "err", err)
		return func() {}
	}
	return stop
}

// browse sends multicast DNS queries and connects to the members that respond, until stop is called.
func (m *Mesh) browse(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := host.DiscoverMembers(ctx, m.id.Cluster, m.handleDiscovered); err != nil {
			m.log.Debug("multicast DNS query failed", "err", err)
		}
	})
	return func() { cancel(); wg.Wait() }
}

func (m *Mesh) handleDiscovered(info peer.AddrInfo) {
	if info.ID == m.self || len(info.Addrs) == 0 {
		return
	}
	addrs := make([]string, 0, len(info.Addrs))
	for _, a := range info.Addrs[:min(len(info.Addrs), directory.MaxAddresses)] {
		addrs = append(addrs, a.String())
	}
	p := identity.PeerOf(info.ID)
	if m.host.Discovered.Record(p, addrs, time.Now()) && !m.connectedTo(p) && m.discoveries.TryAcquire(string(p)) {
		m.host.Go(func(ctx context.Context) {
			defer m.discoveries.Release(string(p))
			_ = m.visit(ctx, p) // searchLoop retries if the connection fails
		})
	}
}
