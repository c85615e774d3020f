package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/transport"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/identity"
)

// A side connection is a second TCP connection to a peer, reserved for small, latency-sensitive messages. On the main
// connection, such a message can wait for seconds behind other data if the latency is high.
//
// Side connections are hidden from libp2p's swarm, which would otherwise use them for any stream. They exist only
// between connected members, and are closed when any main connection to the peer closes.

// ErrNoSideConnection means that no side connection to the peer is available, for example because the peer is behind a
// relay.
var ErrNoSideConnection = errors.New("no side connection")

const (
	// The delay between dials of a side connection doubles, and is reset when the main connection closes.
	firstSideRetry, lastSideRetry = 250 * time.Millisecond, 30 * time.Second

	maxSideName = 256 // maximum length in bytes of the protocol name that starts each stream
)

// sides holds a host's side connections.
type sides struct {
	mu   sync.Mutex
	with map[peer.ID]*side
}

// side holds the side connections to one peer. There can be two if both nodes dial simultaneously.
type side struct {
	dialled, accepted transport.CapableConn
	next              time.Time     // earliest time of the next dial
	pause             time.Duration // current backoff between dials
}

// of returns the entry for a peer, creating it if necessary. The caller must hold s.mu.
func (s *sides) of(p peer.ID) *side {
	if s.with == nil {
		s.with = map[peer.ID]*side{}
	}
	if s.with[p] == nil {
		s.with[p] = new(side)
	}
	return s.with[p]
}

// open returns an open side connection to a peer, or nil if there is none.
func (s *sides) open(p peer.ID) transport.CapableConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	with := s.of(p)
	for _, c := range []transport.CapableConn{with.dialled, with.accepted} {
		if c != nil && !c.IsClosed() {
			return c
		}
	}
	return nil
}

// mayDial reports whether the caller may dial a side connection now. If so, it makes other callers back off.
func (s *sides) mayDial(p peer.ID, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	with := s.of(p)
	if now.Before(with.next) {
		return false
	}
	with.pause = min(max(firstSideRetry, 2*with.pause), lastSideRetry)
	with.next = now.Add(with.pause)
	return true
}

// put stores a new side connection and returns the connection that it replaces, if any.
func (s *sides) put(c transport.CapableConn, dir network.Direction) (old transport.CapableConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	with := s.of(c.RemotePeer())
	if dir == network.DirOutbound {
		old, with.dialled = with.dialled, c
	} else {
		old, with.accepted = with.accepted, c
	}
	return old
}

// drop closes the side connections to a peer.
func (s *sides) drop(p peer.ID) {
	s.mu.Lock()
	with := s.with[p]
	delete(s.with, p)
	s.mu.Unlock()
	if with != nil {
		closeSide(with.dialled)
		closeSide(with.accepted)
	}
}

func closeSide(c transport.CapableConn) {
	if c != nil {
		_ = c.Close() // no important data is in flight
	}
}

// DialSide opens a stream on the side connection to a member, which must have a Listener for the protocol. It does not
// wait for the member to accept the stream; a rejected stream is reset.
func (h *Host) DialSide(ctx context.Context, to identity.PeerID, protocol string) (Stream, error) {
	return h.dial(ctx, to, protocol, func(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
		if err := h.Connect(ctx, to); err != nil {
			return nil, err
		}
		c, err := h.sideConnection(ctx, to)
		if err != nil {
			return nil, err
		}
		muxed, err := c.OpenStream(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNoSideConnection, err)
		}
		s := &sideStream{muxed, h, to, h.Protocol(protocol)}
		if err := WriteRaw(s, maxSideName, []byte(protocol)); err != nil {
			return nil, errors.Join(err, s.Reset())
		}
		return s, nil
	})
}

// sideConnection returns the side connection to a peer, dialing one if necessary.
func (h *Host) sideConnection(ctx context.Context, p peer.ID) (transport.CapableConn, error) {
	if c := h.sides.open(p); c != nil {
		return c, nil
	}
	failed, addresses := ErrNoSideConnection, h.tcpAddrs(p)
	if h.libp2p.side == nil || len(addresses) == 0 || !h.sides.mayDial(p, time.Now()) {
		return nil, failed
	}
	for _, at := range addresses {
		var c transport.CapableConn
		address, err := manet.FromNetAddr(at)
		if err == nil {
			c, err = h.libp2p.side.Dial(ctx, address, p)
		}
		if err == nil {
			h.addSideConnection(c, network.DirOutbound)
			return c, nil
		}
		failed = fmt.Errorf("%w: %w", ErrNoSideConnection, err)
	}
	return nil, failed
}

// addSideConnection starts serving a new side connection, or closes it if the peer is not a connected member.
func (h *Host) addSideConnection(c transport.CapableConn, dir network.Direction) {
	p := c.RemotePeer()
	if !h.IsMember(p) {
		closeSide(c)
		return
	}
	closeSide(h.sides.put(c, dir))
	if h.libp2p.Network().Connectedness(p) != network.Connected || !h.Go(func(ctx context.Context) { h.serveSide(ctx, c) }) {
		h.sides.drop(p)
	}
}

// serveSide passes incoming streams to their listeners until the connection closes.
func (h *Host) serveSide(ctx context.Context, c transport.CapableConn) {
	defer closeSide(c)
	defer context.AfterFunc(ctx, func() { closeSide(c) })()
	for {
		muxed, err := c.AcceptStream()
		if err != nil {
			return
		}
		name, err := readSideName(muxed)
		h.mu.Lock()
		l := h.listeners[name]
		h.mu.Unlock()
		if err != nil || l == nil || !h.IsMember(c.RemotePeer()) {
			_ = muxed.Reset()
			continue
		}
		l.enqueue(ctx, &sideStream{muxed, h, c.RemotePeer(), h.Protocol(name)})
	}
}

func readSideName(s network.MuxedStream) (string, error) {
	if err := s.SetReadDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return "", err
	}
	name, err := ReadRaw(s, maxSideName)
	return string(name), errors.Join(err, s.SetReadDeadline(time.Time{}))
}

// sideStream is a stream on a side connection. It counts its own traffic, because the swarm does not see it.
type sideStream struct {
	network.MuxedStream
	host     *Host
	peer     peer.ID
	protocol protocol.ID
}

func (s *sideStream) LocalAddr() net.Addr         { return Addr{s.host.id.Peer} }
func (s *sideStream) RemoteAddr() net.Addr        { return Addr{s.RemotePeer()} }
func (s *sideStream) RemotePeer() identity.PeerID { return identity.PeerOf(s.peer) }

func (s *sideStream) Read(b []byte) (int, error) {
	n, err := s.MuxedStream.Read(b)
	s.host.traffic.LogRecvMessageStream(int64(n), s.protocol, s.peer)
	return n, err
}

func (s *sideStream) Write(b []byte) (int, error) {
	n, err := s.MuxedStream.Write(b)
	s.host.traffic.LogSentMessageStream(int64(n), s.protocol, s.peer)
	return n, err
}
