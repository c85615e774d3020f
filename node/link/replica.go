package link

import (
	"context"
	"errors"
	"sync"
	"time"

	"muster/offers/protocol"
	"muster/offers/view"
)

// ErrWatchEnded means that the view is being rebuilt, for example after a leader change. Call Watch again to start from
// a new snapshot. A watcher that falls behind gets ErrSlowPeer instead.
var ErrWatchEnded = errors.New("watch ended")

// errReplicaEnded means that the leadership term to which the view belonged is over.
var errReplicaEnded = errors.New("the cluster view is outdated because the leader's term is over")

// watchSize is the maximum number of queued events per watcher.
const watchSize = 65536

// Replica holds a copy of the cluster view for concurrent readers. Writers never wait for readers. A snapshot is copied
// on demand, at most once per change. A watcher that falls behind is disconnected.
type Replica struct {
	mu         sync.Mutex
	v          *view.View
	snapshot   *view.View    // cached read-only copy of v; reset to nil when v changes
	synced     chan struct{} // closed when the view is complete or Invalidate has been called
	isComplete bool
	ended      bool
	watchers   map[*Watch]struct{}
	log        eventLog
	transfer   chan struct{} // semaphore held while a snapshot is sent to a follower

	position uint64        // number of the leader's published events that this view reflects
	awaited  uint64        // the lowest event count that any reader is waiting for
	reached  chan struct{} // closed when the event count that a reader waits for is reached; nil if no reader waits
}

// NewReplica returns an empty replica. Readers block until it has received a complete view.
func NewReplica() *Replica {
	return &Replica{
		v: view.New(), synced: make(chan struct{}), watchers: map[*Watch]struct{}{}, transfer: make(chan struct{}, 1),
	}
}

// Watch is a snapshot of the view, together with a queue of all later events.
type Watch struct {
	Snapshot *view.View // a complete view; must not be modified
	position uint64     // number of published events that Snapshot reflects
	q        *queue[change]
	r        *Replica
}

// change is an event in a watcher's queue.
type change struct {
	event   *protocol.ViewEvent
	compact *sharedFrame // the result of view.Compact; nil if the replica had no follower
}

// Next returns the next event. No more events follow ErrWatchEnded or ErrSlowPeer.
func (w *Watch) Next(ctx context.Context) (*protocol.ViewEvent, error) {
	c, err := w.q.pop(ctx)
	return c.event, err
}

// NextOr is like Next, but returns nil if the channel beat fires before an event arrives.
func (w *Watch) NextOr(ctx context.Context, beat <-chan time.Time) (*protocol.ViewEvent, error) {
	for {
		c, ok, _, err := w.q.tryPop()
		if ok || err != nil {
			return c.event, err
		}
		select {
		case <-w.q.wake:
		case <-beat:
			return nil, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Ready returns a channel that receives a value when Drain may have something new to return.
func (w *Watch) Ready() <-chan struct{} { return w.q.wake }

// Drain returns the queued events without waiting. It never returns only a part of one call of Replica.Apply. Once the
// watch has ended, it returns only the reason.
func (w *Watch) Drain() (events []*protocol.ViewEvent, _ error) {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	for {
		c, ok, _, err := w.q.tryPop()
		if err != nil {
			return nil, err
		}
		if !ok {
			return events, nil
		}
		events = append(events, c.event)
	}
}

// Close stops the watch.
func (w *Watch) Close() {
	w.r.mu.Lock()
	delete(w.r.watchers, w)
	w.r.mu.Unlock()
	w.q.close()
}

// Apply adds events, in order, and passes them to the watchers.
func (r *Replica) Apply(events ...*protocol.ViewEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return
	}
	r.snapshot = nil
	for _, e := range events {
		r.apply(e)
	}
	r.log.add(r.v, events)
	if r.reached != nil && r.isComplete && r.position >= r.awaited {
		r.wake()
	}
}

// expand calls view.Expand. The caller must be the replica's only writer.
func (r *Replica) expand(e *protocol.ViewEvent) (*protocol.ViewEvent, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.v.Expand(e)
}

func (r *Replica) wake() {
	close(r.reached)
	r.reached = nil
}

func (r *Replica) apply(e *protocol.ViewEvent) {
	c := change{event: e}
	if r.log.links > 0 {
		c.compact = &sharedFrame{event: r.v.Compact(e)}
	}
	r.v.Apply(e)
	r.position++
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Reset_:
		if r.isComplete {
			r.isComplete, r.synced = false, make(chan struct{})
		}
		r.dropAll()
	case *protocol.ViewEvent_Synced:
		if !r.isComplete {
			r.isComplete = true
			close(r.synced)
		}
		// A full snapshot has just been received, so take the position from the leader's count of published events.
		if e.Synced.Published != nil {
			r.position = e.Synced.GetPublished()
		}
	}
	for w := range r.watchers {
		if w.q.push(c) != nil {
			delete(r.watchers, w)
		}
	}
}

func (r *Replica) dropAll() {
	for w := range r.watchers {
		delete(r.watchers, w)
		w.q.fail(ErrWatchEnded)
	}
}

// Invalidate discards the view and fails all current and future readers.
func (r *Replica) Invalidate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return
	}
	r.ended = true
	r.v, r.snapshot, r.log.events = view.New(), nil, nil
	r.dropAll()
	if !r.isComplete {
		close(r.synced)
	}
	if r.reached != nil {
		r.wake()
	}
}

// Snapshot returns the current view, which is shared and must not be modified. It waits until the view is complete or
// ctx is canceled.
func (r *Replica) Snapshot(ctx context.Context) (*view.View, error) {
	if err := r.lockWhenComplete(ctx); err != nil {
		return nil, err
	}
	defer r.mu.Unlock()
	return r.shared(), nil
}

func (r *Replica) complete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isComplete
}

// last returns the current view, or nil if it is not complete.
func (r *Replica) last() *view.View {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isComplete {
		return nil
	}
	return r.shared()
}

// Watch returns a snapshot and all events that follow it.
func (r *Replica) Watch(ctx context.Context) (*Watch, error) {
	if err := r.lockWhenComplete(ctx); err != nil {
		return nil, err
	}
	defer r.mu.Unlock()
	return r.addWatch(r.shared()), nil
}

// addWatch starts a watch at the current position. The caller must hold the lock.
func (r *Replica) addWatch(snapshot *view.View) *Watch {
	w := &Watch{Snapshot: snapshot, position: r.position, q: newQueue[change](watchSize), r: r}
	r.watchers[w] = struct{}{}
	return w
}

// lockWhenComplete waits until the view is complete. On success it returns with the lock held.
func (r *Replica) lockWhenComplete(ctx context.Context) error {
	for {
		r.mu.Lock()
		switch {
		case r.ended:
			r.mu.Unlock()
			return errReplicaEnded
		case r.isComplete:
			return nil
		}
		synced := r.synced
		r.mu.Unlock()
		select {
		case <-synced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (r *Replica) shared() *view.View {
	if r.snapshot == nil {
		r.snapshot = r.v.Clone()
	}
	return r.snapshot
}

// waitForPosition waits until the view is complete and reflects at least the given number of published events, or until
// ctx is canceled.
func (r *Replica) waitForPosition(ctx context.Context, published uint64) error {
	for {
		if err := r.lockWhenComplete(ctx); err != nil {
			return err
		}
		if r.position >= published {
			r.mu.Unlock()
			return nil
		}
		if r.reached == nil {
			r.reached, r.awaited = make(chan struct{}), published
		}
		r.awaited = min(r.awaited, published)
		reached := r.reached
		r.mu.Unlock()
		select {
		case <-reached:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
