package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/recordio"
)

// ErrSilent is returned when a stream has received nothing, not even a heartbeat, for Config.Silence.
var ErrSilent = errors.New("stream timed out waiting for a heartbeat")

// ErrClosed is returned after a stream has been closed locally.
var ErrClosed = errors.New("stream is closed")

const (
	defaultSilence   = 75 * time.Second
	schedulerSilence = 30 * time.Second // two heartbeats, until SUBSCRIBED announces their interval
)

// message constrains a type parameter to *E, where E is a generated protobuf message.
type message[E any] interface {
	*E
	proto.Message
}

// Stream is a sequence of events. One goroutine calls Next; Close may be called
// from any.
type Stream[E any, P message[E]] struct {
	ended   func() error // returns why the stream was closed locally (Close, idle timeout, context), or nil
	cancel  context.CancelCauseFunc
	header  http.Header
	body    io.ReadCloser
	records *recordio.Reader
	silence *time.Timer
	limit   time.Duration
}

// open sends a call whose response is a stream. The stream is closed when ctx is canceled.
func open[E any, P message[E]](ctx context.Context, c *Client, path string, call proto.Message) (*Stream[E, P], error) {
	inner, cancel := context.WithCancelCause(ctx)
	limit := cmp.Or(c.cfg.Silence, defaultSilence)
	if path == schedulerPath {
		limit = cmp.Or(c.cfg.Silence, schedulerSilence)
	}
	silence := time.AfterFunc(limit, func() { cancel(ErrSilent) }) // it also applies to the response headers
	resp, err := c.post(inner, path, call, c.callHeader())
	if err != nil {
		silence.Stop()
		cancel(nil)
		return nil, err
	}
	return &Stream[E, P]{
		ended: func() error { return context.Cause(inner) }, cancel: cancel, header: resp.Header, body: resp.Body,
		records: c.newReader(resp.Body), silence: silence, limit: limit,
	}, nil
}

// Next waits for the next event, including heartbeats. After the stream has ended it returns the reason: the context's
// cause, ErrClosed, ErrSilent, or an error that wraps ErrDisconnected.
func (s *Stream[E, P]) Next() (P, error) {
	s.silence.Reset(s.limit)
	record, err := s.records.Next()
	s.silence.Stop() // time that the caller spends on an event is not idle time
	switch {
	case err != nil && s.ended() != nil:
		return nil, s.ended()
	case err == io.EOF:
		return nil, fmt.Errorf("%w: the node closed the stream", ErrDisconnected)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrDisconnected, err)
	}
	e := P(new(E))
	if err := decode(s.header, record, e); err != nil {
		return nil, fmt.Errorf("read event: %w", err)
	}
	return e, nil
}

// Close closes the stream. Closing a framework's stream disconnects the framework.
func (s *Stream[E, P]) Close() error {
	s.silence.Stop()
	s.cancel(ErrClosed)
	return s.body.Close()
}
