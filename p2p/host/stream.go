package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"muster/offers/lib/shorten"
	"muster/p2p/identity"
)

// Stream is a net.Conn to an authenticated member.
type Stream interface {
	net.Conn
	RemotePeer() identity.PeerID
	CloseWrite() error // half-closes the stream: the peer reads EOF, and this side can still read
	Reset() error      // aborts both directions immediately and discards data in flight
}

// Addr is the net.Addr of one end of a stream.
type Addr struct{ Peer identity.PeerID }

// Network returns "muster".
func (Addr) Network() string  { return "muster" }
func (a Addr) String() string { return string(a.Peer) }

type stream struct{ network.Stream }

// AsStream wraps a libp2p stream that was opened without a Host.
func AsStream(s network.Stream) Stream { return stream{s} }

func (s stream) LocalAddr() net.Addr         { return Addr{identity.PeerOf(s.Conn().LocalPeer())} }
func (s stream) RemoteAddr() net.Addr        { return Addr{identity.PeerOf(s.Conn().RemotePeer())} }
func (s stream) RemotePeer() identity.PeerID { return identity.PeerOf(s.Conn().RemotePeer()) }

// Status bytes that start a stream between members. The accepting side sends the byte after it has checked the dialer.
// A rejection is followed by a frame with the reason.
//
// Waiting for the byte costs a round trip. In return, Dial itself can report a rejection, a frozen peer or an
// unsupported protocol.
const (
	Accepted = 0
	refused  = 1

	maxRefusal = 2 << 10
)

// authenticate checks the dialer of an incoming stream and sends the status byte.
func (h *Host) authenticate(ctx context.Context, s network.Stream) error {
	remote := s.Conn().RemotePeer()
	err := h.verifyPeer(ctx, remote)
	if derr := s.SetWriteDeadline(time.Now().Add(h.directory.ExtendTimeout(h.cfg.NegotiationTimeout))); err == nil {
		err = derr
	}
	if err != nil {
		if _, werr := s.Write([]byte{refused}); werr == nil {
			_ = WriteFrame(s, maxRefusal, RefusalOf(err)) // best effort: the peer is rejected either way
		}
		return err
	}
	if _, err := s.Write([]byte{Accepted}); err != nil {
		return fmt.Errorf("welcome %s: %w", identity.PeerOf(remote).Short(), err)
	}
	return s.SetWriteDeadline(time.Time{})
}

// newStream connects to a peer, completes the handshake and opens a stream. Opening the stream is subject to the
// negotiation timeout.
func (h *Host) newStream(ctx context.Context, to peer.ID, proto protocol.ID) (network.Stream, error) {
	if err := h.Connect(ctx, to); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.directory.ExtendTimeout(h.cfg.NegotiationTimeout))
	defer cancel()
	s, err := h.libp2p.NewStream(network.WithNoDial(ctx, "met"), to, proto)
	if err != nil {
		return nil, DialError(to, proto, err)
	}
	return s, nil
}

// open opens a stream to a member and waits for the status byte.
func (h *Host) open(ctx context.Context, to peer.ID, proto protocol.ID) (network.Stream, error) {
	s, err := h.newStream(ctx, to, proto)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.directory.ExtendTimeout(h.cfg.NegotiationTimeout))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	err = ReadStreamStatus(s)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		return s, nil
	}
	_ = s.Reset()
	if ctx.Err() != nil {
		err = fmt.Errorf("no response: %w", context.Cause(ctx))
	}
	return nil, DialError(to, proto, err)
}

// earlyStream is a stream that can be written to before the peer has accepted it. The first Read consumes the status
// byte.
type earlyStream struct {
	stream
	welcome bool // the status byte has been read; accessed only by the reader
}

func (s *earlyStream) Read(b []byte) (int, error) {
	if !s.welcome {
		if err := ReadStreamStatus(s.Stream); err != nil {
			return 0, DialError(s.Conn().RemotePeer(), s.Protocol(), err)
		}
		s.welcome = true
	}
	return s.stream.Read(b)
}

// ReadStreamStatus reads a stream's status byte, and returns an error if the peer rejected the stream.
func ReadStreamStatus(s network.Stream) error {
	var status [1]byte
	if _, err := io.ReadFull(s, status[:]); err != nil {
		return err
	}
	if status[0] == Accepted {
		return nil
	}
	var r Refusal
	if err := ReadFrame(s, maxRefusal, &r); err != nil {
		return err
	}
	return r.Err()
}

// DialError wraps a dial failure in the matching sentinel error. Any failure other than a rejection or an unsupported
// protocol becomes ErrUnreachable.
func DialError(to peer.ID, proto protocol.ID, err error) error {
	var no *RefusedError
	switch {
	case errors.As(err, &no), errors.Is(err, ErrUnreachable):
	case isUnsupported(err):
		err = fmt.Errorf("%w: %w", ErrNoProtocol, err)
	default:
		err = fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return fmt.Errorf("dial %s %s: %w", identity.PeerOf(to).Short(), proto, err)
}

// listener is a net.Listener for the incoming streams of one protocol.
type listener struct {
	host   *Host
	name   string
	queue  chan net.Conn
	open   *ConcurrencyLimiter // counts streams from when they are queued until they are closed
	once   sync.Once
	closed chan struct{}
}

// acceptTimeout is long, because all workers may open a stream at once, and a rejected one is only opened again.
const acceptTimeout = 30 * time.Second

// Listener returns a net.Listener for the incoming streams of a protocol, for use by Raft and HTTP servers. A stream
// is reset unless it is accepted within 30 s. The listener is closed when the mesh shuts down.
func (h *Host) Listener(protocol string) net.Listener {
	l := &listener{host: h, name: protocol, queue: make(chan net.Conn), open: NewConcurrencyLimiter(maxOfMember, maxStreams), closed: make(chan struct{})}
	h.Handle(protocol, l.enqueue)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.listeners[protocol] = l
	return l
}

func (l *listener) enqueue(ctx context.Context, s Stream) {
	who := string(s.RemotePeer())
	if !l.open.TryAcquire(who) {
		_ = s.Reset()
		return
	}
	s = &counted{Stream: s, release: sync.OnceFunc(func() { l.open.Release(who) })}
	select {
	case l.queue <- s:
		return
	case <-l.closed:
	case <-ctx.Done():
	case <-time.After(acceptTimeout):
		l.host.log.Warn("timed out waiting for a stream to be accepted", "protocol", l.name, "peer", s.RemotePeer())
	}
	_ = s.Reset()
}

// counted is a stream that releases its slot in a ConcurrencyLimiter when it is closed.
type counted struct {
	Stream
	release func()
}

func (c *counted) Close() error { c.release(); return c.Stream.Close() }
func (c *counted) Reset() error { c.release(); return c.Stream.Reset() }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-l.host.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.host.unhandle(l.name)
	})
	return nil
}

func (l *listener) Addr() net.Addr { return Addr{l.host.id.Peer} }

// Refusal is the wire format of the reason for rejecting a peer.
type Refusal struct {
	Code string `json:"code"`
	Text string `json:"text"`

	Clone *CloneVerdict `json:"clone,omitempty"`
}

var refusals = []struct {
	code string
	err  error
}{
	{"not-member", identity.ErrNotMember},
	{"other-cluster", identity.ErrOtherCluster},
	{"removed", ErrRemoved},
	{"twin", ErrDuplicateIdentity},
	{"token", identity.ErrTokenRefused},
	{"old-release", ErrOldRelease},
	{"no-leader", ErrNoLeader},
}

const maxRefusalText = 512 // in bytes

// RefusalOf converts an error to a Refusal.
func RefusalOf(err error) *Refusal {
	r := &Refusal{Code: "failed", Text: shorten.Text(err.Error(), maxRefusalText)}
	for _, known := range refusals {
		if errors.Is(err, known.err) {
			r.Code = known.code
			break
		}
	}
	return r
}

// RefusedError reports that another node has rejected this node.
type RefusedError struct {
	Text string // the other node's error message
	is   error
}

func (e *RefusedError) Error() string { return fmt.Sprintf("refused: %q", e.Text) }

// Unwrap returns the sentinel error for the refusal's code, or nil if the code is unknown.
func (e *RefusedError) Unwrap() error { return e.is }

// Err converts a received Refusal to a *RefusedError.
func (r *Refusal) Err() error {
	e := &RefusedError{Text: shorten.Text(r.Text, maxRefusalText)}
	for _, known := range refusals {
		if r.Code == known.code {
			e.is = known.err
		}
	}
	return e
}
