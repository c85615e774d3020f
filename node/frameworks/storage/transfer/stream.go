package transfer

import (
	"context"
	"fmt"
	"io"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// Network carries a Worker's requests to the nodes.
type Network interface {
	// Peer returns the peer ID of an agent's node, or of the leader if agent is empty.
	Peer(agent string) string
	// Open sends a request to that node. The stream is closed when ctx is done.
	Open(ctx context.Context, agent string, r wire.Request) (Stream, error)
}

// Stream is an open request to a node. One task may write to it while another one awaits the result.
type Stream interface {
	// Await returns the next result or error, like wire.Reader.Await. It also fails if the node stops responding.
	Await(progress func(wire.Progress), data io.Writer) (wire.Result, error)
	// Write sends a part of an archive, and EndData marks its end.
	io.Writer
	EndData() error
	// Close cancels the request, and interrupts the other methods. It may be called repeatedly.
	Close()
}

// stream adds the node's name to the errors of a Stream.
type stream struct {
	Stream
	host string
}

func volumesOf(at placement.Reservation) (list []wire.Volume) {
	for _, v := range at.Volumes {
		list = append(list, wire.Volume{Role: at.Role, ID: v.ID, Path: v.Path})
	}
	return list
}

// open sends a request about an instance's volumes. The stream is closed when ctx is done.
func (w *Worker) open(ctx context.Context, at placement.Reservation, r wire.Request) (*stream, error) {
	r.Volumes = volumesOf(at)
	r.Generation = at.Generation
	r.Term = w.cfg.Term()
	r.Sequence = w.sequence.Add(1)
	s, err := w.cfg.Network.Open(ctx, at.Agent, r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.Host, err)
	}
	return &stream{s, at.Host}, nil
}

// endUpload ends the archive that was written to the stream. If writing it has failed with err, it cancels the request.
func (s *stream) endUpload(err error) {
	if err != nil || s.EndData() != nil {
		s.Close() // the request then fails
	}
}

func (s *stream) await(progress func(wire.Progress), data io.Writer) (wire.Result, error) {
	result, err := s.Await(progress, data)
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
	defer s.Close()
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
	ctx, cancel := w.cfg.Runtime.WithTimeout(ctx, availabilityTimeout)
	defer cancel()
	for {
		_, err := w.call(ctx, at, wire.Request{Operation: wire.Check}, nil, nil)
		if err == nil || w.sleep(ctx, availabilityTimeout/10) != nil {
			return err == nil
		}
	}
}
