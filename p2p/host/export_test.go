package host

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
)

// Waiting and Joining are what strangers may have going on.
func (h *Host) Waiting() *Limit { return h.waiting }
func (h *Host) Joining() *Limit { return h.joining }

// ByTCP is whom the host's gate does not let be dialled by QUIC.
func (h *Host) ByTCP(p peer.ID) bool { return h.recentlyOnTCP(p) }

// SideTransport dials side connections, whoever is at the other end.
func (h *Host) SideTransport() transport.Transport { return h.libp2p.side }

// Count is how much goes on, and how much of one may.
func (b *Limit) Count() (sum, each, all int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sum, b.each, b.all
}

const (
	MaxOfMember    = maxOfMember
	MaxWaitingEach = maxWaitingEach
)

// CompleteHandshake does what follows a handshake, also where its connection has ended meanwhile.
func (h *Host) CompleteHandshake(c network.Conn) (news bool) {
	news = h.roster.completeHandshake(c.RemotePeer(), c.ID())
	h.onHandshakeDone(c, false)
	return news
}

// DropHandshake does what the end of a handshake's connection does while there is another.
func (h *Host) DropHandshake(p peer.ID) bool {
	return h.roster.dropHandshake(p, h.roster.handshakeConn(p))
}
