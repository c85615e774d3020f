package host

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/identity"
)

const tag = "muster" // of members, for libp2p's connection manager

// DialTimeout is that of one connection.
const DialTimeout = 3 * time.Second

// MeetTimeout is that of meeting whoever is at an address: two connections and two greetings, some ten round trips.
const MeetTimeout = 4 * DialTimeout

// onConnected: the side that dialled introduces itself.
func (h *Host) onConnected(n network.Network, c network.Conn) {
	if n.Connectedness(c.RemotePeer()) == network.Connected {
		h.waiters.note(c.RemotePeer())
	}
	if c.Stat().Direction != network.DirOutbound {
		if p := c.RemotePeer(); !h.unproven.add(c.ID(), caller{p, origin(c)}, h.acquainted) {
			h.log.Debug("too many connections of strangers, one is closed", "peer", identity.PeerOf(p))
			h.Go(func(context.Context) { _ = c.CloseWithError(network.ConnRateLimited) })
		}
		return
	}
	h.Go(func(ctx context.Context) {
		if !IsRelayed(c.RemoteMultiaddr()) {
			h.preferDirect(c.RemotePeer())
		}
		if err := h.handshake(ctx, c.RemotePeer()); err != nil {
			h.log.Debug("not greeted", "peer", identity.PeerOf(c.RemotePeer()), "err", err)
		}
	})
}

func (h *Host) onDisconnected(n network.Network, c network.Conn) {
	p := c.RemotePeer()
	h.unproven.drop(c.ID())
	h.noteEnded(c)
	h.sides.drop(p)
	// Of two that dialled each other at once, the connection of the greeting may end first.
	if greeted := h.roster.dropHandshake(p, c.ID()); (greeted || h.IsMember(p)) && n.Connectedness(p) != network.Connected {
		h.parted(p)
	}
	h.cfg.Notify(Parted{})
}

// parted: a member's last connection has ended.
func (h *Host) parted(p peer.ID) {
	h.traffic.unwatch(p)
	h.directory.Disconnected(identity.PeerOf(p), time.Now())
	h.log.Debug("disconnected", "peer", identity.PeerOf(p))
}

// met: both sides know each other now.
func (h *Host) met(c network.Conn, dialled bool) {
	p := c.RemotePeer()
	h.libp2p.ConnManager().TagPeer(p, tag, 50)
	h.noteMet(c)
	h.traffic.watch(p)
	h.directory.Connected(identity.PeerOf(p), time.Now())
	h.log.Debug("connected", "peer", identity.PeerOf(p), "dialled", dialled)
	h.cfg.Notify(Met{Peer: p, Conn: c.ID(), Dialled: dialled})
	if c.IsClosed() { // perhaps before the greeting was noted: then nobody else forgets it
		h.roster.dropHandshake(p, c.ID())
		if h.libp2p.Network().Connectedness(p) != network.Connected {
			h.parted(p)
		}
		h.cfg.Notify(Parted{})
	}
}

// connect makes sure that there is a connection. libp2p's own backoff is
// cleared: the mesh has one, and a peer that someone dials is wanted now.
func (h *Host) connect(ctx context.Context, p peer.ID) error {
	if h.libp2p.Network().Connectedness(p) == network.Connected {
		return nil
	}
	if s, ok := h.libp2p.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(p)
	}
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	leave := h.waiters.await(p, cancel)
	defer leave()
	err := h.libp2p.Connect(ctx, peer.AddrInfo{ID: p})
	if err != nil && h.libp2p.Network().Connectedness(p) != network.Connected {
		if h.directory.Unreachable(identity.PeerOf(p), time.Now()) {
			h.cfg.Notify(Lost{identity.PeerOf(p)})
		}
		return fmt.Errorf("%w: %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	return nil
}

// NoteAddresses says where to dial a peer.
func (h *Host) NoteAddresses(p peer.ID, texts []string) {
	var addrs []ma.Multiaddr
	for _, t := range texts {
		if a, err := ma.NewMultiaddr(t); err == nil {
			addrs = append(addrs, a)
		}
	}
	if len(addrs) == 0 {
		return
	}
	ps := h.libp2p.Peerstore()
	if h.libp2p.Network().Connectedness(p) != network.Connected {
		ps.ClearAddrs(p)
	}
	ps.AddAddrs(p, addrs, peerstore.PermanentAddrTTL)
}

// CloseStrangers ends connections that never brought a certificate.
func (h *Host) CloseStrangers() {
	now := time.Now()
	for _, c := range h.libp2p.Network().Conns() {
		if now.Sub(c.Stat().Opened) > strangerStays && !h.roster.member(c.RemotePeer(), now) {
			h.log.Debug("stranger's connection closed", "peer", identity.PeerOf(c.RemotePeer()))
			_ = c.Close()
		}
	}
}

// preferDirect ends a peer's connections by relays once there is a better one,
// and greets again on that.
func (h *Host) preferDirect(p peer.ID) {
	for _, c := range h.libp2p.Network().ConnsToPeer(p) {
		if IsRelayed(c.RemoteMultiaddr()) {
			h.log.Debug("direct connection replaces a relay's", "peer", identity.PeerOf(p))
			_ = c.Close()
		}
	}
}

// How this node is connected with a peer.
const (
	ViaDirect = "direct"
	ViaRelay  = "relay"
)

// Via says how this node is connected with a peer: "" if it is not.
func (h *Host) Via(p identity.PeerID) string {
	id, err := p.Decode()
	if err != nil || !h.Up() {
		return ""
	}
	via := ""
	for _, c := range h.libp2p.Network().ConnsToPeer(id) {
		if !IsRelayed(c.RemoteMultiaddr()) {
			return ViaDirect
		}
		via = ViaRelay
	}
	return via
}

// Disconnect ends the connections with a peer; the mesh connects again if it may.
func (h *Host) Disconnect(p identity.PeerID) {
	id, err := p.Decode()
	if err != nil || !h.Up() {
		return
	}
	if err := h.libp2p.Network().ClosePeer(id); err != nil {
		h.log.Debug("not disconnected well", "peer", p, "err", err)
	}
}

// Protect keeps libp2p's connection manager away from some members.
func (h *Host) Protect(all []identity.PeerID) {
	for _, p := range all {
		if id, err := p.Decode(); err == nil {
			h.libp2p.ConnManager().Protect(id, tag)
		}
	}
}
