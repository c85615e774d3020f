package p2p

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/isolate/lib/backoff"
	"muster/p2p/host"
	"muster/p2p/identity"
)

const (
	voterHeartbeatInterval = time.Second
	// idleHeartbeatInterval is the heartbeat interval on unused connections, such as those kept open for a failover. It
	// is short enough to keep NAT mappings alive, and to make TCP and yamux keepalives unnecessary.
	idleHeartbeatInterval = 25 * time.Second
	heartbeatMargin       = 750 * time.Millisecond // subtracted from AliveTimeout to get the allowed heartbeat delay

	// busyGrace is the extra time that a peer's heartbeats may be overdue while other data is arriving from the peer.
	// On a slow link, heartbeats can wait for seconds behind a large transfer, and closing the connection would restart
	// that transfer.
	busyGrace = 15 * time.Second

	strangerCheckInterval = 10 * time.Second
)

// heartbeatInterval returns the interval at which this node wants heartbeats from a connected peer.
func (m *Mesh) heartbeatInterval(id peer.ID, p identity.PeerID) time.Duration {
	d, self := m.directory, m.id.Peer
	switch leader := d.Leader(); {
	case d.IsVoter(self) && d.IsVoter(p):
		return voterHeartbeatInterval
	case leader == self, leader == p, m.probing(time.Now()), slices.ContainsFunc(m.host.OpenProtocols(id), isApplication):
		return workerHeartbeatInterval(d.Size())
	}
	return idleHeartbeatInterval
}

// workerHeartbeatInterval returns the heartbeat interval between the leader and a worker. The interval is 1 s for up to
// 17 members and 2 s for 33 to 400. In larger clusters it grows, up to 20 s, to limit the leader to 200 heartbeats per
// second.
func workerHeartbeatInterval(members int) time.Duration {
	n := time.Duration(members) * time.Second
	return min(max(time.Second, min((n-time.Second)/16, 2*time.Second), n/200), 20*time.Second).Round(100 * time.Millisecond)
}

// isApplication reports whether the named protocol belongs to a user of the mesh, as opposed to the mesh itself.
func isApplication(protocol string) bool {
	return !slices.Contains([]string{"session", "hello", "libp2p", "reach", host.Relaying}, protocol)
}

// heartbeatTTL returns how long a peer counts as alive after one heartbeat, on an unloaded network.
func (m *Mesh) heartbeatTTL(every time.Duration) time.Duration {
	return max(m.cfg.AliveTimeout, every+m.cfg.AliveTimeout-heartbeatMargin)
}

// watchLiveness periodically re-evaluates which peers are alive. It closes the connections of peers that stay
// unresponsive, so that streams to them fail and callers can fail over.
func (m *Mesh) watchLiveness(ctx context.Context) error {
	var busy map[identity.PeerID]time.Time // when each peer began to miss heartbeats while still sending data
	strangersChecked := time.Now()
	for {
		now, before := time.Now(), busy
		silent, next := m.directory.UpdateLiveness(now)
		if busy = nil; len(silent) > 0 {
			busy = make(map[identity.PeerID]time.Time, len(silent))
		}
		for _, p := range silent {
			id, err := p.Decode()
			if err != nil {
				continue
			}
			if since := cmp.Or(before[p], now); now.Sub(since) < busyGrace && now.Sub(m.host.LastReceived(id)) < m.cfg.AliveTimeout {
				busy[p] = since
				continue
			}
			m.log.Info("closing connection to unresponsive peer", "peer", p)
			m.host.Go(func(context.Context) { m.host.Disconnect(p) })
		}
		if now.Sub(strangersChecked) > strangerCheckInterval {
			strangersChecked = now
			m.host.Go(func(context.Context) { m.host.CloseUnauthenticated() })
		}
		if !backoff.Sleep(ctx, time.Until(next)) {
			return nil
		}
	}
}

// checkEnded marks a disconnected peer as dead immediately if its machine confirms that the process has exited. This
// skips the grace period in which the leader waits for a peer to reconnect.
func (m *Mesh) checkEnded(ctx context.Context, p identity.PeerID) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if m.host.PeerExited(ctx, p) {
		m.directory.MarkUnreachable(p, time.Now())
	}
}
