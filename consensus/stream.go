package consensus

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// streams opens and accepts Raft's streams over a Transport, using peer IDs as addresses. It tracks all open streams so
// that Close can unblock every reader.
type streams struct {
	self        string
	tr          Transport
	ctx         context.Context // canceled by Close to abort dials
	stop        context.CancelFunc
	in          chan accepted
	acceptDone  chan struct{} // closed when the accept goroutine has exited
	onBroken    func(string)  // called with the peer's ID when a stream opened by that peer breaks
	onCandidate func(uint64)  // optional; called with a candidate's last log index in a leadership transfer

	mu   sync.Mutex
	open map[*stream]struct{}
}

type accepted struct {
	conn net.Conn
	from string // ID of the peer that opened the stream
}

func newStreams(self string, tr Transport, cut func(string), bid func(uint64)) *streams {
	ctx, stop := context.WithCancel(context.Background())
	s := &streams{
		self: self, tr: tr, ctx: ctx, stop: stop, onBroken: cut, onCandidate: bid,
		in: make(chan accepted), acceptDone: make(chan struct{}), open: map[*stream]struct{}{},
	}
	go s.accept()
	return s
}

// accept forwards accepted streams to s.in until the listener is closed.
func (s *streams) accept() {
	defer close(s.acceptDone)
	for {
		conn, err := s.tr.Listener.Accept()
		if err != nil {
			return
		}
		select {
		case s.in <- accepted{conn, conn.RemoteAddr().String()}:
		case <-s.ctx.Done():
			reset(conn)
			return
		}
	}
}

// next returns the next incoming stream, which was opened by a peer or by this node itself.
func (s *streams) next() (*stream, error) {
	select {
	case a := <-s.in:
		return s.track(a.conn, a.from, func() { s.onBroken(a.from) })
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial opens a stream to a peer. If the peer is this node, Dial returns an in-memory pipe. The node uses such a pipe to
// make its own Raft instance start an election.
func (s *streams) Dial(peer raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	if string(peer) == s.self {
		near, far := net.Pipe()
		select {
		case s.in <- accepted{far, s.self}:
			return s.track(near, s.self, nil)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return s.dial(ctx, s.tr.Dial, peer)
}

// DialSide opens a stream on the side connection with a peer.
func (s *streams) DialSide(peer raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	return s.dial(ctx, s.tr.DialSide, peer)
}

func (s *streams) dial(ctx context.Context, by func(context.Context, string) (net.Conn, error), peer raft.ServerAddress) (net.Conn, error) {
	conn, err := by(ctx, string(peer))
	if err != nil {
		return nil, err
	}
	return s.track(conn, string(peer), nil)
}

// Close aborts all dials, closes all streams and the listener, and waits for the accept goroutine.
func (s *streams) Close() error {
	s.stop()
	err := s.tr.Listener.Close()
	s.mu.Lock()
	open := s.open
	s.open = map[*stream]struct{}{}
	s.mu.Unlock()
	for c := range open {
		c.Close()
	}
	<-s.acceptDone
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return err
}

func (s *streams) track(conn net.Conn, peer string, cut func()) (*stream, error) {
	c := &stream{Conn: conn, peer: peer, owner: s, onBroken: cut}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		reset(conn)
		return nil, net.ErrClosed
	}
	s.open[c] = struct{}{}
	return c, nil
}

type stream struct {
	net.Conn
	peer     string // ID of the remote peer, as authenticated by the transport
	owner    *streams
	onBroken func()
	once     sync.Once
}

func (c *stream) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == nil || isTimeout(err) {
		return n, err
	}
	if c.onBroken != nil && c.owner.ctx.Err() == nil {
		c.onBroken()
	}
	return n, errBroken
}

func (c *stream) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil && !isTimeout(err) {
		err = errBroken
	}
	return n, err
}

// errBroken means that the peer or its daemon closed or reset the stream. It is io.EOF so that Raft treats it like an
// orderly close.
var errBroken = io.EOF

func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}

// Close resets the stream, because a graceful close would block if the peer is gone.
func (c *stream) Close() error {
	c.once.Do(func() {
		c.owner.mu.Lock()
		delete(c.owner.open, c)
		c.owner.mu.Unlock()
		reset(c.Conn)
	})
	return nil
}

// reset closes a stream immediately. It ignores errors, because the stream is being discarded.
func reset(c net.Conn) {
	if r, ok := c.(interface{ Reset() error }); ok {
		_ = r.Reset()
		return
	}
	_ = c.Close()
}
