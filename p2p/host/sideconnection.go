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

// All streams with a peer share one TCP connection, and on a far line a few bytes may wait seconds behind what
// others have written. A side connection is a second one, for what is small and must not wait. libp2p's swarm never
// learns of it, or it would put any stream there. It is made between members that are connected, and
// ends when any other connection between them does.

// ErrNoSideConnection: there is none with the peer, as when it is reached by a relay, or is of an earlier version.
var ErrNoSideConnection = errors.New("no side connection")

const (
	// The pause between dials of a side connection doubles, and starts over with the main connection.
	firstSideRetry, lastSideRetry = 250 * time.Millisecond, 30 * time.Second

	maxSideName = 256 // bytes of the protocol's name, with which each stream begins
)

// sides are a host's side connections.
type sides struct {
	mu   sync.Mutex
	with map[peer.ID]*side
}

// side holds the side connections with one peer. Either end may have dialled, or both at once.
type side struct {
	dialled, accepted transport.CapableConn
	next              time.Time     // when another may be dialled
	pause             time.Duration // between the last dial and next
}

// of is called with the lock held.
func (s *sides) of(p peer.ID) *side {
	if s.with == nil {
		s.with = map[peer.ID]*side{}
	}
	if s.with[p] == nil {
		s.with[p] = new(side)
	}
	return s.with[p]
}

// open returns one that stands, nil if none does.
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

// mayDial says so to one caller, and to none for a while.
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

// put keeps a new one, and returns the one whose place it takes.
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

// drop ends those with a peer.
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
		_ = c.Close() // nothing is on its way that anybody waits for
	}
}

// DialSide opens a stream on the side connection with a member, to a protocol that has a Listener there.
// It does not wait for the member to accept: a stream that is refused breaks.
func (h *Host) DialSide(ctx context.Context, to identity.PeerID, protocol string) (Stream, error) {
	return h.dial(ctx, to, protocol, func(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
		if err := h.Meet(ctx, to); err != nil {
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

// sideConnection returns the one with a peer, and makes it if there is none.
func (h *Host) sideConnection(ctx context.Context, p peer.ID) (transport.CapableConn, error) {
	if c := h.sides.open(p); c != nil {
		return c, nil
	}
	failed, addresses := ErrNoSideConnection, h.listened(p)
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
			h.keepSide(c, network.DirOutbound)
			return c, nil
		}
		failed = fmt.Errorf("%w: %w", ErrNoSideConnection, err)
	}
	return nil, failed
}

// keepSide serves a new side connection, or ends it if its peer is no member that is connected.
func (h *Host) keepSide(c transport.CapableConn, dir network.Direction) {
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

// serveSide hands the streams that the peer opens to their listeners, until the connection ends.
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
	if err := s.SetReadDeadline(time.Now().Add(greetTimeout)); err != nil {
		return "", err
	}
	name, err := ReadRaw(s, maxSideName)
	return string(name), errors.Join(err, s.SetReadDeadline(time.Time{}))
}

// sideStream is a stream on a side connection. It counts its traffic, as the swarm does for all others.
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
