package host

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
)

// Waiting and Joining return the limits on streams and join requests from unknown peers.
func (h *Host) Waiting() *ConcurrencyLimiter { return h.waiting }
func (h *Host) Joining() *ConcurrencyLimiter { return h.joining }

// ByTCP reports whether the host's gater prevents dialing a peer over QUIC.
func (h *Host) ByTCP(p peer.ID) bool { return h.recentlyOnTCP(p) }

// SideTransport returns the transport for side connections, which does not check membership.
func (h *Host) SideTransport() transport.Transport { return h.libp2p.side }

// Count returns the number of slots in use, the limit per key and the total limit.
func (b *ConcurrencyLimiter) Count() (sum, each, all int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sum, b.each, b.all
}

const (
	MaxOfMember       = maxOfMember
	MaxWaitingEach    = maxWaitingEach
	MaxUnknownStreams = maxUnknownStreams
)

// CompleteHandshake runs the steps that follow a handshake, even if the connection has already closed.
func (h *Host) CompleteHandshake(c network.Conn) (news bool) {
	news = h.roster.completeHandshake(c.RemotePeer(), c.ID())
	h.onHandshakeDone(c, false)
	return news
}

// DropHandshake simulates the closing of the handshake's connection while another connection is still open.
func (h *Host) DropHandshake(p peer.ID) bool {
	return h.roster.dropHandshake(p, h.roster.handshakeConn(p))
}

// RecordClosedConnection records what the host remembers of a member's connection after it has closed.
func (h *Host) RecordClosedConnection(c network.Conn) {
	h.recordPeerIP(c)
	h.recordTCPClose(c)
}
