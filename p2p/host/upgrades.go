package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// In libp2p, a connection upgrade is the handshake that adds encryption and multiplexing to a raw connection. Upgrades
// are the mesh's most expensive operation. After a power failure, every node needs one at the same time, so this file
// paces them.

const (
	// maxInboundUpgrades is the maximum number of concurrent handshakes on incoming connections. Further connections
	// wait in order of arrival. The limit leaves CPU time for Raft and established connections.
	maxInboundUpgrades = 64
	// upgradeTurn is the longest time for which one handshake occupies a slot of maxInboundUpgrades, so that slow peers
	// do not block others. The time is extended while this process is short of CPU, which slows the admission of new
	// connections.
	upgradeTurn = 200 * time.Millisecond
	// maxUpgradeWait is how long an incoming connection may wait for its handshake to start. It is well below the
	// dialer's timeout, slowPeerTimeout. Otherwise a long queue would admit only connections that are about to time
	// out.
	maxUpgradeWait = slowPeerTimeout / 2
	// quicFallbackAfter is how long a QUIC dial waits for a pending TCP handshake with the same peer. The wait is
	// limited because a middlebox may accept TCP connections and then drop their data.
	quicFallbackAfter = 10 * time.Second
)

// upgrades limits the concurrent handshakes on incoming connections, and tracks the handshakes on outgoing connections.
type upgrades struct {
	extend          func(time.Duration) time.Duration // adds a margin for local scheduling delay
	workers, voters chan struct{}                     // semaphores that limit concurrent incoming connection upgrades
	backlog         backlogGate
	watchers        failureWatchers

	mu       sync.Mutex
	voterIPs []net.IP
	outgoing map[peer.ID]*outgoingUpgrades
}

type outgoingUpgrades struct {
	count int
	done  chan struct{} // closed when count drops to zero
	// responded is set when the peer's process has negotiated a security protocol. The network path works, so any
	// further delay or failure means that the peer is busy.
	responded atomic.Bool
}

func newUpgrades(extend func(time.Duration) time.Duration) *upgrades {
	return &upgrades{
		extend: extend, outgoing: map[peer.ID]*outgoingUpgrades{},
		workers: make(chan struct{}, maxInboundUpgrades), voters: make(chan struct{}, maxInboundUpgrades),
	}
}

// prioritize gives connections from the given IP addresses a separate handshake queue, so that they do not wait behind
// workers.
func (u *upgrades) prioritize(addrs []ma.Multiaddr) {
	var ips []net.IP
	for _, a := range addrs {
		if ip, err := manet.ToIP(a); err == nil && !IsRelayed(a) {
			ips = append(ips, ip)
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.voterIPs = ips
}

// admit blocks until an incoming upgrade may start. The caller must call release when the upgrade is done.
func (u *upgrades) admit(ctx context.Context, from net.Addr) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, maxUpgradeWait)
	defer cancel()
	queue := u.workers
	u.mu.Lock()
	if tcp, ok := from.(*net.TCPAddr); ok && slices.ContainsFunc(u.voterIPs, tcp.IP.Equal) {
		queue = u.voters
	}
	u.mu.Unlock()
	select {
	case queue <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if queue == u.workers {
		u.backlog.await(ctx)
	}
	leave := sync.OnceFunc(func() { <-queue })
	turn := time.AfterFunc(u.extend(upgradeTurn), leave)
	return func() { turn.Stop(); leave() }, nil
}

// begin records that an outgoing handshake has started. The caller must call end when the handshake is done.
func (u *upgrades) begin(p peer.ID) (end func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	o := u.outgoing[p]
	if o == nil {
		o = &outgoingUpgrades{done: make(chan struct{})}
		u.outgoing[p] = o
	}
	o.count++
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		if o.count--; o.count == 0 {
			close(o.done)
			delete(u.outgoing, p)
		}
	}
}

// pending returns the state of the outgoing upgrades to a peer, or nil if there are none.
func (u *upgrades) pending(p peer.ID) *outgoingUpgrades {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.outgoing[p]
}

// pacedSecurity is a security transport that queues incoming handshakes with upgrades.admit.
type pacedSecurity struct {
	sec.SecureTransport
	upgrades *upgrades
	// anyPeer is an optional security transport that accepts any peer ID. DiscoverPeerID uses it to discover the ID of
	// the peer at an address.
	anyPeer sec.SecureTransport
}

func (s pacedSecurity) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	release, err := s.upgrades.admit(ctx, c.RemoteAddr())
	if err != nil {
		return nil, err
	}
	defer release()
	return s.SecureTransport.SecureInbound(ctx, c, p)
}

func (s pacedSecurity) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	o := s.upgrades.pending(p)
	if o == nil {
		return s.SecureTransport.SecureOutbound(ctx, c, p)
	}
	o.responded.Store(true)
	security := s.SecureTransport
	if _, discovering := s.upgrades.watchers.Load(p); discovering && s.anyPeer != nil {
		security = s.anyPeer
	}
	conn, err := security.SecureOutbound(ctx, c, p)
	if errors.As(err, new(sec.ErrPeerIDMismatch)) {
		// A different peer responded at this address. The wanted peer may still be at another one.
		o.responded.Store(false)
	} else if err != nil {
		err = fmt.Errorf("%w: %w", ErrHandshakePending, err)
	}
	s.upgrades.watchers.report(p, err)
	return conn, err
}

// trackedUpgrader records the handshakes on outgoing connections. Incoming connections do not pass through its Upgrade
// method.
type trackedUpgrader struct {
	transport.Upgrader
	upgrades *upgrades
}

func (t trackedUpgrader) Upgrade(ctx context.Context, by transport.Transport, c manet.Conn, dir network.Direction, p peer.ID,
	scope network.ConnManagementScope) (transport.CapableConn, error) {
	defer t.upgrades.begin(p)()
	return t.Upgrader.Upgrade(ctx, by, c, dir, p, scope)
}

// fallbackQUIC is a QUIC transport that delays or skips a dial while a TCP upgrade to the same peer is pending, so that
// a slow peer does not have to process a second handshake.
type fallbackQUIC struct {
	transport.Transport
	upgrades *upgrades
}

func (t fallbackQUIC) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	// If this process is short of CPU time, its TCP dial may have succeeded without having been scheduled since.
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-time.After(min(t.upgrades.extend(0), quicFallbackAfter)):
	}
	if o := t.upgrades.pending(p); o != nil {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(quicFallbackAfter):
		case <-o.done:
		}
		// The peer responded over TCP but is busy. QUIC handshakes are not paced, so they would overload it.
		if o.responded.Load() {
			return nil, ErrHandshakePending
		}
		// Wait briefly. If the TCP upgrade has succeeded, the swarm is about to cancel this dial.
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(upgradeTurn):
		}
	}
	// Skip the QUIC dial if DiscoverPeerID has already learned the peer's ID. The swarm tries QUIC after any failed TCP
	// dial, including the intentional failure that reveals the ID.
	if err := cmp.Or(t.upgrades.watchers.result(p), context.Cause(ctx)); err != nil {
		return nil, err
	}
	return t.Transport.Dial(ctx, a, p)
}
