package mover

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"muster/node/frameworks/storage/transfer"
	"muster/node/volumes/wire"
)

const (
	dialTimeout    = 15 * time.Second
	silenceTimeout = 15 * time.Second // a node sends several events per second, whatever it is doing
)

// mesh implements transfer.Network.
type mesh struct {
	peer func(agent string) string
	dial func(ctx context.Context, peer string) (net.Conn, error)
}

func (m mesh) Peer(agent string) string { return m.peer(agent) }

func (m mesh) Open(ctx context.Context, agent string, r wire.Request) (transfer.Stream, error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := m.dial(dialCtx, m.peer(agent))
	if err != nil {
		return nil, err
	}

	s := &stream{Writer: wire.NewWriter(conn), in: wire.NewReader(deadlineReader{conn}), conn: conn}
	s.detach = context.AfterFunc(ctx, func() { wire.Abort(conn) })
	if err := s.Send(r); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// stream implements transfer.Stream.
type stream struct {
	*wire.Writer
	in     *wire.Reader
	conn   net.Conn
	detach func() bool // from the request's context
}

func (s *stream) Await(progress func(wire.Progress), data io.Writer) (wire.Result, error) {
	return s.in.Await(progress, data)
}

func (s *stream) Close() {
	s.detach()
	wire.Abort(s.conn)
}

type deadlineReader struct{ net.Conn }

func (r deadlineReader) Read(p []byte) (int, error) {
	if err := r.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return 0, err
	}
	n, err := r.Conn.Read(p)
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		err = errors.New("the node has stopped responding")
	}
	return n, err
}
