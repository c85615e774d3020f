package host

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// unknownPeerLimiter is a resource manager that limits the incoming streams of all unknown peers together, and keeps
// their receive windows at the initial size.
//
// libp2p's limits per peer do not restrict them, because anyone can create peer IDs. The handlers' limits apply too
// late, because a stream buffers data before it has selected a protocol.
type unknownPeerLimiter struct {
	network.ResourceManager
	known   func(peer.ID) bool
	acquire func(peer.ID) (release func())
}

func (l *unknownPeerLimiter) OpenStream(p peer.ID, dir network.Direction) (network.StreamManagementScope, error) {
	scope, err := l.ResourceManager.OpenStream(p, dir)
	if err != nil || dir == network.DirOutbound || l.known(p) {
		return scope, err
	}
	release := l.acquire(p)
	if release == nil {
		scope.Done()
		return nil, network.ErrResourceLimitExceeded
	}
	return countedScope{scope, sync.OnceFunc(release)}, nil
}

func (l *unknownPeerLimiter) OpenConnection(
	dir network.Direction, usesFD bool, remote ma.Multiaddr,
) (network.ConnManagementScope, error) {
	scope, err := l.ResourceManager.OpenConnection(dir, usesFD, remote)
	if err != nil {
		return nil, err
	}
	return &connScope{scope, l.known}, nil
}

// countedScope releases its stream's slot in a ConcurrencyLimiter.
type countedScope struct {
	network.StreamManagementScope
	release func()
}

func (s countedScope) Done() { s.release(); s.StreamManagementScope.Done() }

// connScope controls the receive windows of a connection. QUIC reserves their memory in the connection's scope, and
// yamux in spans of the peer's scope.
type connScope struct {
	network.ConnManagementScope
	known func(peer.ID) bool
}

// reserveIn denies optional memory to an unknown peer. Both transports then continue with the current window.
func (c *connScope) reserveIn(scope network.ResourceScope, size int, priority uint8) error {
	if priority < network.ReservationPriorityAlways {
		if p := c.ConnManagementScope.PeerScope(); p == nil || !c.known(p.Peer()) {
			return network.ErrResourceLimitExceeded
		}
	}
	return scope.ReserveMemory(size, priority)
}

func (c *connScope) ReserveMemory(size int, priority uint8) error {
	return c.reserveIn(c.ConnManagementScope, size, priority)
}

func (c *connScope) PeerScope() network.PeerScope {
	if scope := c.ConnManagementScope.PeerScope(); scope != nil {
		return peerScope{scope, c}
	}
	return nil
}

type peerScope struct {
	network.PeerScope
	conn *connScope
}

func (p peerScope) BeginSpan() (network.ResourceScopeSpan, error) {
	span, err := p.PeerScope.BeginSpan()
	if err != nil {
		return nil, err
	}
	return windowSpan{span, p.conn}, nil
}

type windowSpan struct {
	network.ResourceScopeSpan
	conn *connScope
}

func (s windowSpan) ReserveMemory(size int, priority uint8) error {
	return s.conn.reserveIn(s.ResourceScopeSpan, size, priority)
}
