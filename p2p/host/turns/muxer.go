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

const (
	turn   = 8 << 10 // bytes of a stream that may wait to be sent
	header = 12      // bytes of a frame of yamux, which writes each frame by itself
)

// Muxer is yamux, whose streams take turns.
type Muxer struct{}

// NewConn begins a session on a connection.
func (Muxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	q := &queue{Conn: c}
	muxed, err := yamux.DefaultTransport.NewConn(q, isServer, scope)
	if err != nil {
		return nil, err
	}
	return session{muxed, q}, nil
}

// queue is the connection below yamux. It counts the bytes of streams that go into yamux and come out.
type queue struct {
	net.Conn
	in atomic.Int64

	mu     sync.Mutex
	out    int64
	broken bool          // no more come out
	moved  chan struct{} // closed when either changes; nil while nobody waits
}

func (q *queue) Write(frame []byte) (int, error) {
	n, err := q.Conn.Write(frame)
	q.move(len(frame)-header, err != nil)
	return n, err
}

func (q *queue) Close() error {
	q.move(0, true)
	return q.Conn.Close()
}

func (q *queue) move(n int, broken bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.out, q.broken = q.out+int64(n), q.broken || broken
	if q.moved != nil {
		close(q.moved)
		q.moved = nil
	}
}

// holds returns nil if the first n bytes have come out, or never will; else a channel that is closed when to ask again.
func (q *queue) holds(n int64) <-chan struct{} {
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

// stream writes a turn's bytes, and more when those have come out of the queue.
type stream struct {
	network.MuxedStream
	queue *queue

	written atomic.Int64 // bytes in this turn
	last    atomic.Int64 // the place of the last of them in the queue

	deadline atomic.Pointer[time.Time] // of writes; nil or zero: none
	ended    atomic.Bool               // no more is written
}

func (s *stream) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		piece := b[n:min(len(b), n+turn)]
		if s.written.Load()+int64(len(piece)) > turn {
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

// awaitTurn also returns when the next write is to fail: yamux says why.
func (s *stream) awaitTurn() {
	for {
		moved := s.queue.holds(s.last.Load())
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

func (s *stream) SetDeadline(t time.Time) error { return s.until(t, s.MuxedStream.SetDeadline(t)) }
func (s *stream) SetWriteDeadline(t time.Time) error {
	return s.until(t, s.MuxedStream.SetWriteDeadline(t))
}

func (s *stream) Close() error      { return s.end(s.MuxedStream.Close()) }
func (s *stream) CloseWrite() error { return s.end(s.MuxedStream.CloseWrite()) }
func (s *stream) Reset() error      { return s.end(s.MuxedStream.Reset()) }
func (s *stream) ResetWithError(code network.StreamErrorCode) error {
	return s.end(s.MuxedStream.ResetWithError(code))
}

// until and end tell a write that waits of what yamux has been told, and pass yamux's answer on.
func (s *stream) until(t time.Time, err error) error {
	s.deadline.Store(&t)
	s.queue.move(0, false)
	return err
}

func (s *stream) end(err error) error {
	s.ended.Store(true)
	s.queue.move(0, false)
	return err
}
