package mover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

const (
	dialTimeout    = 15 * time.Second
	silenceTimeout = 15 * time.Second // a node sends several events per second, whatever it is doing
)

// stream is an open request to a node.
type stream struct {
	host  string
	in    *wire.Reader
	out   *wire.Writer
	close func()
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

func volumesOf(at placement.Reservation) (list []wire.Volume) {
	for _, v := range at.Volumes {
		list = append(list, wire.Volume{Role: at.Role, ID: v.ID, Path: v.Path})
	}
	return list
}

// open sends a request about an instance's volumes. The stream is closed when ctx is done.
func (w *Worker) open(ctx context.Context, at placement.Reservation, r wire.Request) (*stream, error) {
	r.Volumes, r.Generation, r.Term, r.Sequence = volumesOf(at), at.Generation, w.cfg.Term(), w.sequence.Add(1)
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := w.cfg.Dial(dialCtx, w.cfg.Peer(at.Agent))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.Host, err)
	}
	stop := context.AfterFunc(ctx, func() { wire.Abort(conn) })
	s := &stream{
		host: at.Host, in: wire.NewReader(deadlineReader{conn}), out: wire.NewWriter(conn),
		close: func() { stop(); wire.Abort(conn) },
	}
	if err := s.out.Send(r); err != nil {
		s.close()
		return nil, fmt.Errorf("%s: %w", at.Host, err)
	}
	return s, nil
}

func (s *stream) await(progress func(wire.Progress), data io.Writer) (wire.Result, error) {
	result, err := s.in.Await(progress, data)
	if err != nil {
		err = fmt.Errorf("%s: %w", s.host, err)
	}
	return result, err
}

// call sends a request and returns its result. progress and data may be nil.
func (w *Worker) call(
	ctx context.Context, at placement.Reservation, r wire.Request, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	if r.Recipient != "" {
		r.Operation = wire.EncryptedBackup
	}
	s, err := w.open(ctx, at, r)
	if err != nil {
		return wire.Result{}, err
	}
	defer s.close()
	return s.await(progress, data)
}

// Measure returns the bytes of data in each of an instance's volumes.
func (w *Worker) Measure(ctx context.Context, at placement.Reservation) ([]int64, error) {
	at.Generation = generation.Unspecified
	result, err := w.call(ctx, at, wire.Request{Operation: wire.Measure}, nil, nil)
	if err == nil && len(result.Usage) != len(at.Volumes) {
		err = fmt.Errorf("%s: malformed response", at.Host)
	}
	return result.Usage, err
}

// availabilityTimeout outlasts the restart of a daemon.
const availabilityTimeout = 5 * time.Second

// Available reports whether a node confirms within a few seconds that it has some volumes.
func (w *Worker) Available(ctx context.Context, at placement.Reservation) bool {
	ctx, cancel := context.WithTimeout(ctx, availabilityTimeout)
	defer cancel()
	for {
		_, err := w.call(ctx, at, wire.Request{Operation: wire.Check}, nil, nil)
		if err == nil || sleep(ctx, availabilityTimeout/10) != nil {
			return err == nil
		}
	}
}
