package turns

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
)

const header = 12 // size of a yamux frame header; yamux writes each frame with one Write

// transport is libp2p's yamux configuration with two changes. First, a write may stall for a minute before the
// connection is closed, because the mesh has its own failure detection. Second, idle connections are pinged less often,
// to save traffic.
var transport = func() *yamux.Transport {
	t := *yamux.DefaultTransport
	t.ConnectionWriteTimeout, t.MeasureRTTInterval = time.Minute, 10*time.Minute
	return &t
}()

// Muxer is a yamux multiplexer that schedules writes fairly between streams.
type Muxer struct{}

// NewConn starts a yamux session on a connection.
func (Muxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	q := &queue{Conn: c}
	muxed, err := transport.NewConn(q, isServer, scope)
	if err != nil {
		return nil, err
	}
	return session{muxed, q}, nil
}

// queue wraps the connection underneath yamux. It counts the payload bytes that streams have passed to yamux (in) and
// that yamux has written to the connection (out).
type queue struct {
	net.Conn
	in atomic.Int64

	mu     sync.Mutex
	out    int64
	pace   pace
	broken bool          // the connection has failed or is closed
	moved  chan struct{} // closed when out or broken changes; nil if there are no waiters
}

func (q *queue) Write(frame []byte) (int, error) {
	n, err := q.Conn.Write(frame)
	q.advance(len(frame)-header, err != nil)
	return n, err
}

func (q *queue) Close() error {
	q.advance(0, true)
	return q.Conn.Close()
}

func (q *queue) advance(n int, broken bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.out += int64(n)
	q.pace.record(n, time.Now())
	q.broken = q.broken || broken
	if q.moved != nil {
		close(q.moved)
		q.moved = nil
	}
}

func (q *queue) turn() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pace.turn(time.Now())
}

// pending returns nil if the first n bytes have been written to the connection, or if the connection is broken.
// Otherwise it returns a channel that is closed when the caller should check again.
func (q *queue) pending(n int64) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.broken || q.out >= n {
		return nil
	}
	if q.moved == nil {
		q.moved = make(chan struct{})
	}
	return q.moved
}

type session struct {
	network.MuxedConn
	queue *queue
}

func (s session) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	return s.stream(s.MuxedConn.OpenStream(ctx))
}

func (s session) AcceptStream() (network.MuxedStream, error) {
	return s.stream(s.MuxedConn.AcceptStream())
}

func (s session) stream(muxed network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return &stream{MuxedStream: muxed, queue: s.queue}, nil
}

// stream is a yamux stream that writes in pieces of at most one turn. It waits for each piece to leave yamux's queue
// before it writes the next.
type stream struct {
	network.MuxedStream
	queue *queue

	written atomic.Int64 // bytes written since the stream last waited for its queue to drain
	last    atomic.Int64 // queue position of the last byte written

	deadline atomic.Pointer[time.Time] // write deadline; nil or zero if there is none
	ended    atomic.Bool               // the stream is closed for writing
}

func (s *stream) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		turn := s.queue.turn()
		piece := b[n:min(len(b), n+turn)]
		if s.written.Load()+int64(len(piece)) > int64(turn) {
			s.awaitTurn()
			s.written.Store(0)
		}
		var m int
		m, err = s.MuxedStream.Write(piece)
		n += m
		s.written.Add(int64(m))
		s.last.Store(s.queue.in.Add(int64(m)))
	}
	return n, err
}

// awaitTurn blocks until the stream's queued bytes have been written to the connection. It returns early if the stream
// is closed or its deadline has passed. The following write then reports the error.
func (s *stream) awaitTurn() {
	for {
		moved := s.queue.pending(s.last.Load())
		if moved == nil || s.ended.Load() {
			return
		}
		var late <-chan time.Time
		if at := s.deadline.Load(); at != nil && !at.IsZero() {
			late = time.After(time.Until(*at))
		}
		select {
		case <-moved:
		case <-late:
			return
		}
	}
}

func (s *stream) SetDeadline(t time.Time) error {
	return s.storeDeadline(t, s.MuxedStream.SetDeadline(t))
}
func (s *stream) SetWriteDeadline(t time.Time) error {
	return s.storeDeadline(t, s.MuxedStream.SetWriteDeadline(t))
}

func (s *stream) Close() error      { return s.markClosed(s.MuxedStream.Close()) }
func (s *stream) CloseWrite() error { return s.markClosed(s.MuxedStream.CloseWrite()) }
func (s *stream) Reset() error      { return s.markClosed(s.MuxedStream.Reset()) }
func (s *stream) ResetWithError(code network.StreamErrorCode) error {
	return s.markClosed(s.MuxedStream.ResetWithError(code))
}

// storeDeadline records a write deadline that was set on the underlying yamux stream, wakes any blocked Write, and
// returns yamux's error. markClosed does the same for closing the stream.
func (s *stream) storeDeadline(t time.Time, err error) error {
	s.deadline.Store(&t)
	s.queue.advance(0, false)
	return err
}

func (s *stream) markClosed(err error) error {
	s.ended.Store(true)
	s.queue.advance(0, false)
	return err
}
