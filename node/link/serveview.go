package link

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"muster/offers/protocol"
)

// ViewProtocol is the mesh protocol of view streams.
const ViewProtocol = "view/1"

// maxTransferTurn is the longest time that a snapshot transfer can make the next transfer wait. It keeps one slow
// follower from blocking the others.
const maxTransferTurn = 2 * time.Second

// ServeView streams the leader's view to s: first a snapshot or the events that the follower has missed, then each
// change.
func ServeView(ctx context.Context, s Stream, leading LeaderReplicaFunc) error {
	return ServeFilteredView(ctx, s, leading, func(e *protocol.ViewEvent) *protocol.ViewEvent { return e })
}

// ViewFilter returns the event that a follower receives in place of e, which it must not modify.
type ViewFilter func(e *protocol.ViewEvent) *protocol.ViewEvent

// ServeFilteredView is ServeView with a filter for all events.
func ServeFilteredView(ctx context.Context, s Stream, leading LeaderReplicaFunc, filter ViewFilter) error {
	defer s.Close()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stop := context.AfterFunc(ctx, func() { closeStream(s, context.Cause(ctx)) })
	defer stop()
	f := newFrames(s)
	var r *Replica
	var hello *protocol.Hello
	err := f.handshake(func() (err error) {
		if hello, err = f.readHello(); err != nil {
			return fmt.Errorf("hello: %w", err)
		}
		var term uint64
		if r, term = leading(); r == nil {
			return errors.Join(ErrNotLeading, f.refuse(ErrNotLeading))
		}
		if term != hello.GetTerm() {
			hello.ResumePublished = nil
		}
		return f.writeHello(term)
	})
	if err != nil {
		return err
	}
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		abort(drain(f, fresh[*protocol.Seek](), func(*protocol.Seek) error { return nil }))
	}()
	abort(streamView(ctx, f, r, hello, filter))
	<-listening
	return context.Cause(ctx)
}

// streamView brings a follower up to date, and then writes all later events.
func streamView(ctx context.Context, f *frames, r *Replica, hello *protocol.Hello, filter ViewFilter) error {
	defer r.countLink()()
	events, w := r.resume(hello)
	// A resumed view may have been filtered by an earlier link.
	out := viewWriter{frames: f, filter: filter, compact: hello.GetExpandsEvents() && w == nil}
	endTurn := func() {}
	if w == nil {
		var err error
		if endTurn, err = awaitTransferTurn(ctx, f, r); err != nil {
			return err
		}
		defer endTurn()
		if w, err = r.Watch(ctx); err != nil {
			return err
		}
		events = w.Snapshot.Events()
		// Drop the snapshot's final Synced event, which has no position. It is replaced below.
		events = events[:len(events)-1]
		// Release the snapshot, or its outdated entries would stay in memory for as long as the link is open.
		w.Snapshot = nil
	}
	defer w.Close()
	w.q.setPacer(newViewPacer())
	for _, e := range events {
		if err := out.write(change{event: e}, false); err != nil {
			return err
		}
	}
	synced := &protocol.ViewEvent_Synced{Synced: &protocol.Synced{Published: &w.position}}
	if err := f.write(&protocol.ViewEvent{Event: synced}, true); err != nil {
		return err
	}
	endTurn()

	// Compressing costs the leader more than sending does, so from now on only a backlog is compressed.
	f.deflateFrom = burstSize
	return pump(ctx, w.q, out.write)
}

// viewWriter writes events to one follower.
type viewWriter struct {
	frames  *frames
	filter  ViewFilter
	compact bool // the follower accepts compact events, and its view equals the leader's
}

func (w *viewWriter) write(c change, flush bool) error {
	filtered := w.filter(c.event)
	if filtered != c.event {
		w.compact = false
	}
	if !w.compact || c.compact == nil {
		return w.frames.write(filtered, flush)
	}
	frame, err := c.compact.encode()
	if err != nil {
		return err
	}
	return w.frames.writeFrame(frame, true, flush)
}

// sharedFrame is an event that is encoded once for all followers.
type sharedFrame struct {
	event *protocol.ViewEvent
	once  sync.Once
	frame []byte
	err   error
}

func (s *sharedFrame) encode() ([]byte, error) {
	s.once.Do(func() { s.frame, s.err = appendFrame(nil, s.event) })
	return s.frame, s.err
}

// awaitTransferTurn waits until no other snapshot is being sent. Sending snapshots to many nodes concurrently would use
// all of the leader's CPUs and memory. While waiting, it sends reset events to tell the follower that its snapshot is
// still coming. The returned function lets the next transfer start, and is safe to call more than once.
func awaitTransferTurn(ctx context.Context, f *frames, r *Replica) (end func(), err error) {
	tick := time.NewTicker(maxTransferTurn)
	defer tick.Stop()
	for {
		select {
		case r.transfer <- struct{}{}:
			release := sync.OnceFunc(func() { <-r.transfer })
			timeout := time.AfterFunc(maxTransferTurn, release)
			return func() { timeout.Stop(); release() }, nil
		case <-tick.C:
			if err := f.write(resetEvent(), true); err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func resetEvent() *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Reset_{Reset_: &protocol.Reset{}}}
}
