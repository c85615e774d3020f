package host

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

// IsMember reports whether a peer has presented a certificate that is still valid and has not been removed.
func (h *Host) IsMember(p peer.ID) bool { return h.roster.member(p, time.Now()) }

// HandshakeDone reports whether a handshake with a member has completed on a connection that is still open.
func (h *Host) HandshakeDone(p peer.ID) bool { return h.roster.handshakeDone(p, time.Now()) }

// ConnectedTo is like HandshakeDone, but takes the ID in its text form.
func (h *Host) ConnectedTo(p identity.PeerID) bool { return h.HandshakeDone(h.roster.idOf(p)) }

// HandshakeOn returns the ID of the open connection on which the handshake with a peer completed, or "" if there is
// none.
func (h *Host) HandshakeOn(p peer.ID) string { return h.roster.handshakeConn(p) }

// ConnectedMembers returns all members for which HandshakeDone is true.
func (h *Host) ConnectedMembers() map[identity.PeerID]bool {
	return h.roster.connectedMembers(time.Now())
}

// AnyConnected reports whether a handshake has completed on any open connection.
func (h *Host) AnyConnected() bool {
	h.roster.mu.Lock()
	defer h.roster.mu.Unlock()
	return len(h.roster.handshakes) > 0
}

// UpdateCertificate replaces a member's cached certificate if c is newer.
func (h *Host) UpdateCertificate(c *identity.Certificate) { h.roster.renewed(c) }

// CertificateOf returns the certificate of a connected member, or nil if the peer is not a member.
func (h *Host) CertificateOf(p identity.PeerID) *identity.Certificate {
	return h.roster.certificate(h.roster.idOf(p), time.Now())
}

// RejectionBy returns the reason why a member rejects this node, or nil if it does not. The error wraps ErrRemoved,
// ErrDuplicateIdentity, ErrOldRelease, ErrNotMember or ErrOtherCluster.
func (h *Host) RejectionBy(p identity.PeerID) error { return h.roster.refusal(p) }

// RejectionOf returns the reason why this node has rejected a peer's latest handshake, or nil if it has not.
func (h *Host) RejectionOf(p peer.ID) error { return h.roster.lastRejection(p) }

// IsRemoved reports whether a member has been removed from the cluster.
func (h *Host) IsRemoved(p identity.PeerID) bool { return h.roster.isRemoved(p) }

// SetRemoved replaces the set of removed members. The host closes its connections to them and rejects them from then
// on.
func (h *Host) SetRemoved(all []identity.PeerID) {
	for _, p := range h.roster.remove(all) {
		h.oldReleases.remove(p)
		if id, err := p.Decode(); err == nil && p != h.id.Peer && h.IsStarted() {
			h.log.Info("member removed", "peer", p)
			_ = h.libp2p.Network().ClosePeer(id)
			h.libp2p.Peerstore().ClearAddrs(id)
			h.libp2p.ConnManager().Unprotect(id, tag)
		}
	}
}
