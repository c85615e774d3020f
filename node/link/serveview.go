package link

import (
	"context"
	"errors"
	"fmt"

	"muster/offers/protocol"
)

// ViewProtocol is the mesh protocol of view streams.
const ViewProtocol = "view/1"

// ServeView streams the leader's view to s: first a full snapshot, then each change.
func ServeView(ctx context.Context, s Stream, leading Leading) error {
	defer s.Close()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stop := context.AfterFunc(ctx, func() { closeStream(s, context.Cause(ctx)) })
	defer stop()
	f := newFrames(s)
	var r *Replica
	err := f.handshake(func() error {
		if _, err := f.readHello(); err != nil {
			return fmt.Errorf("hello: %w", err)
		}
		var term uint64
		if r, term = leading(); r == nil {
			return errors.Join(ErrNotLeading, f.refuse(ErrNotLeading))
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
	abort(streamView(ctx, f, r))
	<-listening
	return context.Cause(ctx)
}

// streamView waits until r is complete, and then writes its snapshot and all later events.
func streamView(ctx context.Context, f *frames, r *Replica) error {
	w, err := r.Watch(ctx)
	if err != nil {
		return err
	}
	defer w.Close()
	events := w.Snapshot.Events()
	w.Snapshot = nil // otherwise replaced entries would stay in memory as long as the link
	for i, e := range events {
		if e.GetSynced() != nil {
			e = &protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{Published: &w.position}}}
		}
		if err := f.write(e, i == len(events)-1); err != nil {
			return err
		}
	}
	return pump(ctx, f, w.q, &protocol.ViewEvent{})
}
