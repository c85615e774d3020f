package host

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	circuit "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

const tag = "muster" // connection manager tag for members

// DialTimeout is the timeout for the remote machine to accept a connection. It is also the longest time that a caller
// waits for a dial.
const DialTimeout = 3 * time.Second

// slowPeerTimeout is the timeout for completing the handshake once the remote machine has accepted the connection. It
// is long so that a busy peer does not waste CPU on handshakes that the dialer has already abandoned.
const slowPeerTimeout = 30 * time.Second

// ConnectTimeout is the timeout for connecting to an unknown peer by address. That takes two connections and two
// handshakes, or about ten round trips.
const ConnectTimeout = 4 * DialTimeout

// onConnected handles a new connection. The side that dialed starts the handshake.
func (h *Host) onConnected(n network.Network, c network.Conn) {
	if n.Connectedness(c.RemotePeer()) == network.Connected {
		h.waiters.notify(c.RemotePeer())
	}
	if c.Stat().Direction != network.DirOutbound {
		if p := c.RemotePeer(); !h.unauthenticated.add(c.ID(), caller{p, origin(c)}, h.isKnownPeer) {
			h.log.Debug("too many unauthenticated connections, closing one", "peer", identity.PeerOf(p))
			h.Go(func(context.Context) { _ = c.CloseWithError(network.ConnRateLimited) })
		}
		return
	}
	h.Go(func(ctx context.Context) {
		if !IsRelayed(c.RemoteMultiaddr()) && h.preferDirect(c.RemotePeer()) {
			h.repeatHandshake(c.RemotePeer())
		} else if err := h.handshake(ctx, c.RemotePeer()); err != nil {
			h.log.Debug("not greeted", "peer", identity.PeerOf(c.RemotePeer()), "err", err)
		}
	})
}

func (h *Host) onDisconnected(n network.Network, c network.Conn) {
	p := c.RemotePeer()
	h.unauthenticated.drop(c.ID())
	h.recordTCPClose(c)
	h.sides.drop(p)
	// If both sides dialed simultaneously, there are two connections. The one that was used for the handshake may close
	// while the other is still open.
	if greeted := h.roster.dropHandshake(p, c.ID()); (greeted || h.IsMember(p)) && n.Connectedness(p) != network.Connected {
		h.onPeerDisconnected(p)
	} else if greeted {
		h.repeatHandshake(p)
	}
	h.cfg.Notify(PeerDisconnected{p})
}

// repeatHandshake starts a handshake on a peer's remaining connection. Without one, the connection would carry no
// heartbeats, and be closed as unresponsive.
func (h *Host) repeatHandshake(p peer.ID) {
	h.Go(func(ctx context.Context) {
		for range 2 { // the first call may join a handshake that is still running on the previous connection
			if err := h.handshake(ctx, p); err != nil {
				h.log.Debug("failed to repeat handshake", "peer", identity.PeerOf(p), "err", err)
			}
		}
	})
}

// onPeerDisconnected is called when a member's last connection has closed.
func (h *Host) onPeerDisconnected(p peer.ID) {
	h.traffic.unwatch(p)
	h.directory.MarkDisconnected(identity.PeerOf(p), time.Now())
	h.log.Debug("disconnected", "peer", identity.PeerOf(p))
}

// onHandshakeDone is called when both sides have authenticated each other.
func (h *Host) onHandshakeDone(c network.Conn, dialled bool) {
	p := c.RemotePeer()
	h.libp2p.ConnManager().TagPeer(p, tag, 50)
	h.recordPeerIP(c)
	h.traffic.watch(p)
	member := identity.PeerOf(p)
	h.directory.MarkConnected(member, time.Now())
	h.directory.SetRelayed(member, IsRelayed(c.RemoteMultiaddr()))
	h.log.Debug("connected", "peer", member, "dialled", dialled)
	h.cfg.Notify(PeerConnected{Peer: p, Conn: c.ID()})
	// If the connection closed before the handshake was recorded, onDisconnected has not cleaned up, so do it here.
	if c.IsClosed() {
		h.roster.dropHandshake(p, c.ID())
		if h.libp2p.Network().Connectedness(p) != network.Connected {
			h.onPeerDisconnected(p)
		} else {
			h.repeatHandshake(p)
		}
		h.cfg.Notify(PeerDisconnected{p})
	}
}

// connect dials a peer unless it is already connected. If the peer is slow, connect returns ErrHandshakePending after
// DialTimeout, and the dial keeps running in the background.
func (h *Host) connect(ctx context.Context, p peer.ID) error {
	if h.libp2p.Network().Connectedness(p) == network.Connected {
		return nil
	}
	result := make(chan error, 2)
	if !h.Go(func(ctx context.Context) { result <- h.dialPeer(ctx, p, func() { result <- ErrHandshakePending }) }) {
		return ErrClosed
	}
	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil && h.libp2p.Network().Connectedness(p) != network.Connected {
		return fmt.Errorf("%w: %s: %w", ErrUnreachable, identity.PeerOf(p).Short(), err)
	}
	return nil
}

// dialPeer dials a peer once. If the remote machine has accepted the connection but the handshake is unfinished after
// DialTimeout, it calls the callback `slow`. It bypasses libp2p's dial backoff, because the mesh has its own backoff.
func (h *Host) dialPeer(ctx context.Context, p peer.ID, slow func()) error {
	h.libp2p.swarm.Backoff().Clear(p)
	ctx, cancel := context.WithTimeout(network.WithDialPeerTimeout(ctx, slowPeerTimeout), slowPeerTimeout)
	defer cancel()
	defer h.waiters.await(p, cancel)()
	ctx, expire := context.WithCancelCause(ctx)
	defer expire(nil)
	defer time.AfterFunc(h.directory.ExtendTimeout(DialTimeout), func() {
		if h.HandshakePending(p) {
			slow()
		} else {
			expire(context.DeadlineExceeded)
		}
	}).Stop()
	_, err := h.libp2p.Network().DialPeer(ctx, p)
	if err != nil && h.libp2p.Network().Connectedness(p) != network.Connected {
		h.directory.MarkUnreachable(identity.PeerOf(p), time.Now())
	}
	return cmp.Or(context.Cause(ctx), err)
}

// HandshakePending reports whether the remote machine has accepted a connection to the peer, but the peer has not
// finished the handshake yet.
func (h *Host) HandshakePending(p peer.ID) bool { return h.upgrades.pending(p) != nil }

// AddAddresses records the addresses at which to dial a peer.
func (h *Host) AddAddresses(p peer.ID, texts []string) {
	var addrs []ma.Multiaddr
	// libp2p resolves all names before it dials any address, so an unresponsive DNS server would block the IP addresses.
	hasIP := slices.ContainsFunc(texts, func(t string) bool { return !directory.IsNamed(t) })
	for _, t := range texts {
		if a, err := ma.NewMultiaddr(t); err == nil && !(hasIP && directory.IsNamed(t)) {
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

// CloseUnauthenticated closes connections whose peers have not presented a valid certificate in time.
func (h *Host) CloseUnauthenticated() {
	now := time.Now()
	for _, c := range h.libp2p.Network().Conns() {
		if now.Sub(c.Stat().Opened) > unauthenticatedTimeout && !h.roster.member(c.RemotePeer(), now) {
			h.log.Debug("closed unauthenticated connection", "peer", identity.PeerOf(c.RemotePeer()))
			_ = c.Close()
		}
	}
}

// Kinds of connection, as returned by ConnectionType.
const (
	ViaDirect = "direct"
	ViaRelay  = "relay"
)

// ConnectionType returns how this node is connected to a peer, or "" if it is not connected.
func (h *Host) ConnectionType(p identity.PeerID) string {
	id, err := p.Decode()
	if err != nil || !h.IsStarted() {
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

// RemoteIP returns the source address of a direct connection to a peer, or an invalid address if there is none.
func (h *Host) RemoteIP(p identity.PeerID) netip.Addr {
	id, err := p.Decode()
	if err != nil || !h.IsStarted() {
		return netip.Addr{}
	}
	for _, c := range h.libp2p.Network().ConnsToPeer(id) {
		if ip, err := manet.ToIP(c.RemoteMultiaddr()); err == nil && !IsRelayed(c.RemoteMultiaddr()) {
			// A QUIC connection survives a change of address, but libp2p keeps reporting the first one.
			if q := (*quic.Conn)(nil); c.As(&q) {
				if current, ok := q.RemoteAddr().(*net.UDPAddr); ok {
					ip = current.IP
				}
			}
			addr, _ := netip.AddrFromSlice(ip)
			return addr.Unmap()
		}
	}
	return netip.Addr{}
}

// Disconnect closes all connections to a peer. The mesh reconnects if it is allowed to.
func (h *Host) Disconnect(p identity.PeerID) {
	id, err := p.Decode()
	if err != nil || !h.IsStarted() {
		return
	}
	if err := h.libp2p.Network().ClosePeer(id); err != nil {
		h.log.Debug("failed to disconnect peer", "peer", p, "err", err)
	}
}

// Prioritize gives connections to voters precedence. Their handshakes do not wait behind handshakes with workers, and
// libp2p's connection manager never closes them.
func (h *Host) Prioritize(voters []identity.PeerID) {
	var addrs []ma.Multiaddr
	for _, p := range voters {
		if id, err := p.Decode(); err == nil {
			h.libp2p.ConnManager().Protect(id, tag)
			addrs = append(addrs, h.libp2p.Peerstore().Addrs(id)...)
		}
	}
	h.upgrades.prioritize(addrs)
}

// OpenProtocols returns the protocol name of each open stream to a peer. The names are the same as in Traffic, except
// that a stream that carries a relayed connection is named Relaying.
func (h *Host) OpenProtocols(p peer.ID) (names []string) {
	for _, c := range h.libp2p.Network().ConnsToPeer(p) {
		for _, s := range c.GetStreams() {
			if id := s.Protocol(); id == circuit.ProtoIDv2Hop || id == circuit.ProtoIDv2Stop {
				names = append(names, Relaying)
			} else {
				names = append(names, h.traffic.name(id))
			}
		}
	}
	return names
}

// Relaying is the name that OpenProtocols returns for a stream that carries a relayed connection.
const Relaying = "relay"
