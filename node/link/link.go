package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// Stream is an authenticated connection between two nodes, which fails when the peer stops responding. If it has a
// method Reset() error, that is used to abort the link.
type Stream interface {
	io.ReadWriteCloser
	SetDeadline(t time.Time) error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// Sender sends messages of type M to the other side, in order. Send never blocks. ErrSlowPeer and ErrClosed mean that
// the message was dropped and the link is closed. ErrFull means that only this message was dropped.
type Sender[M proto.Message] interface {
	Send(m M) error
	// Close closes the link after the queued messages have been sent.
	Close(cause error)
}

// Receiver handles the messages from one link. Its methods are called from a single goroutine. An error from Receive
// closes the link. Closed is called exactly once, after all other calls.
type Receiver[M proto.Message] interface {
	Receive(m M) error
	Closed(cause error)
}

// Acceptor accepts links on the leader. On other nodes, Open returns ErrNotLeading.
type Acceptor[In, Out proto.Message] interface {
	// Open accepts a link from peer and returns this leader's term.
	Open(peer string, down Sender[Out]) (term uint64, up Receiver[In], err error)
}

// ErrNotLeading means that the node is not the leader, or is not ready to act as the leader yet.
var ErrNotLeading = errors.New("this node is not the leader")

// sender is the sending side of a link. It is a queue that a single goroutine drains.
type sender[M proto.Message] struct {
	q     *queue[M]
	abort context.CancelCauseFunc
}

func (s sender[M]) Send(m M) error {
	err := s.q.push(m)
	if errors.Is(err, ErrSlowPeer) {
		s.abort(err)
	}
	return err
}

func (s sender[M]) Close(error) { s.q.close() }

// Serve runs the leader's side of a link over s until the link is closed.
func Serve[In, Out proto.Message](ctx context.Context, s Stream, peer string, port Acceptor[In, Out]) error {
	return ServePaced(ctx, s, peer, port, nil)
}

// ServePaced is like Serve for one of the links that share a Pacer, which may be nil.
func ServePaced[In, Out proto.Message](
	ctx context.Context, s Stream, peer string, port Acceptor[In, Out], pacer *Pacer,
) error {
	defer s.Close()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stop := context.AfterFunc(ctx, func() { closeStream(s, context.Cause(ctx)) })
	defer stop()
	f := newFrames(s)
	f.limited = true
	down := sender[Out]{q: newQueue[Out](queueSize), abort: abort}
	if pacer != nil {
		pacer.links.Add(1)
		defer pacer.links.Add(-1)
		down.q.setPacer(pacer)
	}
	var up Receiver[In]
	err := f.handshake(func() (err error) {
		var term uint64
		if _, err := f.readHello(); err != nil {
			return fmt.Errorf("hello of %s: %w", peer, err)
		}
		if term, up, err = port.Open(peer, down); err != nil {
			return errors.Join(err, f.refuse(err))
		}
		return f.writeHello(term)
	})
	switch {
	case err == nil:
		err = duplex(ctx, f, down, up.Receive)
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	down.q.close()
	if up != nil {
		up.Closed(err)
	}
	return err
}

// refuse rejects a link by sending a handshake message that contains the reason.
func (f *frames) refuse(why error) error {
	return f.write(&protocol.Hello{Refused: new(why.Error())}, true)
}
