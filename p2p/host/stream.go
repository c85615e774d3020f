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

	"muster/p2p/identity"
)

// Stream is a connection to a member: a net.Conn whose other end is proven.
type Stream interface {
	net.Conn
	RemotePeer() identity.PeerID
	CloseWrite() error // the other end reads EOF; reading goes on here
	Reset() error      // ends both directions at once; what is in flight is lost
}

// Addr is a stream's end as a net.Addr.
type Addr struct{ Peer identity.PeerID }

// Network is "muster".
func (Addr) Network() string  { return "muster" }
func (a Addr) String() string { return string(a.Peer) }

type stream struct{ network.Stream }

// AsStream is for streams that were opened without a Host.
func AsStream(s network.Stream) Stream { return stream{s} }

func (s stream) LocalAddr() net.Addr         { return Addr{identity.PeerOf(s.Conn().LocalPeer())} }
func (s stream) RemoteAddr() net.Addr        { return Addr{identity.PeerOf(s.Conn().RemotePeer())} }
func (s stream) RemotePeer() identity.PeerID { return identity.PeerOf(s.Conn().RemotePeer()) }

// A member stream begins with one byte from the side that was dialled, once it
// has checked the dialler: accepted, or refused and then a frame with the
// reason. It costs a round trip and gives three things: a refusal is an error
// of Dial, a peer that is frozen is noticed by Dial, and a protocol that the
// peer lacks is an error of Dial although libp2p negotiates lazily.
const (
	Accepted = 0
	refused  = 1

	maxRefusal = 2 << 10
)

// authenticate checks the dialler of an incoming stream and answers it.
func (h *Host) authenticate(ctx context.Context, s network.Stream) error {
	remote := s.Conn().RemotePeer()
	err := h.verifyPeer(ctx, remote)
	if derr := s.SetWriteDeadline(time.Now().Add(h.cfg.Negotiation)); err == nil {
		err = derr
	}
	if err != nil {
		if _, werr := s.Write([]byte{refused}); werr == nil {
			_ = WriteFrame(s, maxRefusal, RefusalOf(err)) // best effort: the peer is refused either way
		}
		return err
	}
	if _, err := s.Write([]byte{Accepted}); err != nil {
		return fmt.Errorf("welcome %s: %w", identity.PeerOf(remote).Short(), err)
	}
	return s.SetWriteDeadline(time.Time{})
}

// begin connects, greets and negotiates, all within ctx and the negotiation timeout.
func (h *Host) begin(ctx context.Context, to peer.ID, proto protocol.ID) (network.Stream, error) {
	if err := h.Meet(ctx, to); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.cfg.Negotiation)
	defer cancel()
	s, err := h.libp2p.NewStream(network.WithNoDial(ctx, "met"), to, proto)
	if err != nil {
		return nil, DialError(to, proto, err)
	}
	return s, nil
}

// open dials a member stream and waits for the other side's welcome.
func (h *Host) open(ctx context.Context, to peer.ID, proto protocol.ID) (network.Stream, error) {
	s, err := h.begin(ctx, to, proto)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.cfg.Negotiation)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	err = ReadWelcome(s)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		return s, nil
	}
	_ = s.Reset()
	if ctx.Err() != nil {
		err = fmt.Errorf("no answer: %w", context.Cause(ctx))
	}
	return nil, DialError(to, proto, err)
}

// early is a stream on which this side speaks before it is welcome: the verdict comes with the first answer.
type early struct {
	stream
	welcome bool // its reader's
}

func (s *early) Read(b []byte) (int, error) {
	if !s.welcome {
		if err := ReadWelcome(s.Stream); err != nil {
			return 0, DialError(s.Conn().RemotePeer(), s.Protocol(), err)
		}
		s.welcome = true
	}
	return s.stream.Read(b)
}

// ReadWelcome reads the verdict on who has opened a stream.
func ReadWelcome(s network.Stream) error {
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

// DialError names the sentinel of what went wrong: what is neither a refusal
// nor a protocol the peer lacks is a peer that cannot be reached.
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

// listener hands incoming streams of one protocol to Accept.
type listener struct {
	host   *Host
	name   string
	queue  chan net.Conn
	open   *Limit // from when they are accepted here until they are closed
	once   sync.Once
	closed chan struct{}
}

const backlog = 64

// Listener gives the incoming streams of a protocol as a net.Listener, for Raft
// and HTTP servers. Streams beyond 64 that nobody has accepted yet are reset.
// It is closed with the mesh.
func (h *Host) Listener(protocol string) net.Listener {
	l := &listener{host: h, name: protocol, queue: make(chan net.Conn, backlog), open: NewLimit(maxOfMember, maxStreams), closed: make(chan struct{})}
	h.Handle(protocol, l.enqueue)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.listeners[protocol] = l
	return l
}

func (l *listener) enqueue(_ context.Context, s Stream) {
	who := string(s.RemotePeer())
	if !l.open.Enter(who) {
		_ = s.Reset()
		return
	}
	s = &counted{Stream: s, end: sync.OnceFunc(func() { l.open.Leave(who) })}
	select {
	case <-l.closed:
	default:
		select {
		case l.queue <- s:
			return
		default:
			l.host.log.Warn("too many streams wait to be accepted", "protocol", l.name, "peer", s.RemotePeer())
		}
	}
	_ = s.Reset()
}

// counted is a stream that counts until it is closed.
type counted struct {
	Stream
	end func()
}

func (c *counted) Close() error { c.end(); return c.Stream.Close() }
func (c *counted) Reset() error { c.end(); return c.Stream.Reset() }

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
		for {
			select {
			case c := <-l.queue:
				_ = c.(Stream).Reset()
			default:
				return
			}
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return Addr{l.host.id.Peer} }

// Refusal is why a peer is turned away, on the wire.
type Refusal struct {
	Code string `json:"code"`
	Text string `json:"text"`
}

var refusals = []struct {
	code string
	err  error
}{
	{"not-member", identity.ErrNotMember},
	{"other-cluster", identity.ErrOtherCluster},
	{"removed", ErrRemoved},
	{"twin", ErrTwin},
	{"token", identity.ErrTokenRefused},
	{"no-leader", ErrNoLeader},
}

// RefusalOf says why a peer is turned away.
func RefusalOf(err error) *Refusal {
	r := &Refusal{Code: "failed", Text: err.Error()}
	for _, known := range refusals {
		if errors.Is(err, known.err) {
			r.Code = known.code
			break
		}
	}
	if len(r.Text) > 512 {
		r.Text = r.Text[:512]
	}
	return r
}

// RefusedError is what another node said when it turned this one away.
type RefusedError struct {
	Text string // in the other node's words
	is   error
}

func (e *RefusedError) Error() string { return fmt.Sprintf("refused: %q", e.Text) }

// Unwrap gives the sentinel that the refusal stands for, if it is a known one.
func (e *RefusedError) Unwrap() error { return e.is }

// Err is the refusal as the one who is refused hears it.
func (r *Refusal) Err() error {
	e := &RefusedError{Text: r.Text}
	if len(e.Text) > 512 {
		e.Text = e.Text[:512]
	}
	for _, known := range refusals {
		if r.Code == known.code {
			e.is = known.err
		}
	}
	return e
}
