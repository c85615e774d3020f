package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// ErrArriving: a reader's time was up while the leader's view came in. Who waits on will have it.
var ErrArriving = errors.New("the leader's view is on its way")

// Leading gives the leader's own replica while this node leads, else nil.
type Leading func() (*Replica, uint64)

// Views gives every node the leader's view: the leader's own, or a replica that
// is kept while it is being read.
type Views struct {
	leading Leading
	uplink  *Uplink[*protocol.Seek, *protocol.ViewEvent]

	mu      sync.Mutex
	remote  *Replica
	follows uint64 // the term of the leader whose view remote is
	heard   Heard
	readers int
	idle    time.Time     // when the last reader left
	wanted  chan struct{} // signals Run that there is a reader
	resting bool          // the link is given up for want of readers, not lost
	former  former

	received atomic.Uint64 // events that a view began with, over all links
}

const (
	idleAfter = 30 * time.Second      // a replica is kept so long after its last reader
	retake    = 50 * time.Millisecond // how often a reader that waits looks whether this node leads now
)

// Heard is the last that this node heard from a leader: its term, and how many events
// its view had been told by then.
type Heard struct{ Term, Published uint64 }

// Hear makes readers wait for a view that is no older than what this node has already
// told its clients.
func (v *Views) Hear(h Heard) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.heard = h
}

// NewViews returns the views of node self. A nil log is discarded.
func NewViews(self string, compass Compass, dial Dial, leading Leading, log *slog.Logger) *Views {
	return &Views{
		leading: leading,
		uplink:  NewUplink[*protocol.Seek](self, ViewProtocol, compass, dial, Port[*protocol.Seek, *protocol.ViewEvent](noPort{}), log),
		remote:  NewReplica(),
		wanted:  make(chan struct{}, 1),
	}
}

// noPort refuses: the leader reads its own replica, not through a link.
type noPort struct{}

func (noPort) Open(string, Sender[*protocol.ViewEvent]) (uint64, Receiver[*protocol.Seek], error) {
	return 0, nil, errors.New("the leader reads its own view")
}

// Snapshot returns the view of whoever leads now, not to be modified. It waits
// for one until ctx ends.
func (v *Views) Snapshot(ctx context.Context) (*view.View, error) {
	s, done, err := whole(ctx, v, (*Replica).Snapshot)
	if err == nil {
		done()
	}
	return s, err
}

// Ready reports whether a reader would have a view at once. If not, one is on its way.
func (v *Views) Ready() bool {
	r, _, done := v.replica()
	defer done()
	return r.last() != nil
}

// Awaited returns the tasks of the agents that the leader of a snapshot awaits, as the leader
// before told of them last. This node knows them if it was read then.
func (v *Views) Awaited(s *view.View) []*mesos.Task { return v.former.awaited(s) }

// Ended returns the tasks that had ended by the last that this node heard of another leader. It knows
// them if that one was read here.
func (v *Views) Ended() []*mesos.Task {
	s := v.remote.last()
	if s == nil {
		s = v.former.last()
	}
	if s == nil {
		return nil
	}
	return s.CompletedTasks()
}

// Watch returns a snapshot and what follows it; done is called when the watcher
// leaves. It ends with ErrWatchEnded when the leader changes; its owner watches again.
func (v *Views) Watch(ctx context.Context) (w *Watch, done func(), err error) {
	w, left, err := whole(ctx, v, (*Replica).Watch)
	if err != nil {
		return nil, nil, err
	}
	return w, func() { w.Close(); left() }, nil
}

// whole reads the first replica that is whole, be it this node's own or the
// remote one: while the reader waits, this node may begin to lead or cease to.
func whole[T any](ctx context.Context, v *Views, read func(*Replica, context.Context) (T, error)) (out T, done func(), err error) {
	v.mu.Lock()
	heard, received := v.heard, v.received.Load()
	v.mu.Unlock()
	for {
		r, term, done := v.replica()
		turn, cancel := context.WithTimeoutCause(ctx, retake, errReplicaEnded)
		err := v.catchUp(turn, r, term, heard)
		if err == nil {
			out, err = read(r, turn)
		}
		cancel()
		if err == nil {
			return out, done, nil
		}
		done()
		if ctx.Err() == nil {
			continue
		}
		if err = context.Cause(ctx); v.received.Load() > received {
			err = errors.Join(ErrArriving, err)
		}
		return out, nil, fmt.Errorf("no view of the cluster: %w", err)
	}
}

// catchUp waits until r tells of all that this node had heard from a leader when the reader came: a view that
// lags on a thin line would never reach what is heard later. term is this node's own, when it leads.
func (v *Views) catchUp(ctx context.Context, r *Replica, term uint64, heard Heard) error {
	if err := r.reach(ctx, 0); err != nil {
		return err
	}
	v.mu.Lock()
	if term == 0 {
		term = v.follows
	}
	v.mu.Unlock()
	switch {
	case term > heard.Term:
		return nil
	case term == heard.Term:
		return r.reach(ctx, heard.Published)
	}
	<-ctx.Done() // until the view's link, too, has gone to the next leader
	return context.Cause(ctx)
}

// replica returns what to read now, and the term if this node leads, else 0; done is
// called when the reader leaves.
func (v *Views) replica() (r *Replica, term uint64, done func()) {
	if r, term := v.leading(); r != nil {
		return r, term, func() {}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.remote, 0, v.enter()
}

// enter counts a reader until leave is called. It is called with the lock held.
func (v *Views) enter() (leave func()) {
	v.readers++
	select {
	case v.wanted <- struct{}{}:
	default:
	}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.readers--
		v.idle = time.Now()
	}
}

// Run keeps the replica while somebody reads it.
func (v *Views) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-v.wanted:
		}
		v.follow(ctx)
	}
}

// follow holds a link to the leader until nobody has read for idleAfter.
func (v *Views) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = v.uplink.Run(ctx, (*remoteUser)(v)) // ends only with ctx
	}()
	tick := time.NewTicker(idleAfter / 3)
	defer tick.Stop()
	for ctx.Err() == nil && !v.idleSince(time.Now().Add(-idleAfter)) {
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	v.rest(true)
	cancel()
	<-ended
	v.rest(false)
}

// Hold has the replica kept as if somebody read it, until release is called.
func (v *Views) Hold() (release func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.enter()
}

// rest begins or ends the time in which the link goes because nobody reads. Of leaders before
// no more is kept then than what is awaited.
func (v *Views) rest(begins bool) {
	v.mu.Lock()
	v.resting = begins
	v.mu.Unlock()
	if !begins {
		return
	}
	r, _ := v.leading()
	if r == nil {
		r = v.remote
	}
	if s := r.last(); s != nil {
		v.former.awaited(s)
	}
}

func (v *Views) idleSince(t time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.readers == 0 && !v.idle.After(t)
}

// remoteUser feeds the replica from the link.
type remoteUser Views

func (u *remoteUser) Connected(term uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if term == u.follows {
		u.former.keep(nil) // it was but the link that was lost
	}
	u.follows = term
}

func (u *remoteUser) Receive(e *protocol.ViewEvent) error {
	if !u.remote.complete() {
		u.received.Add(1)
	}
	u.remote.Apply(e)
	return nil
}

// Disconnected leaves the replica to no reader: it may be wrong from now on.
func (u *remoteUser) Disconnected() {
	u.mu.Lock()
	resting := u.resting
	u.mu.Unlock()
	if s := u.remote.last(); s != nil && !resting {
		u.former.keep(s)
	}
	u.remote.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Reset_{Reset_: &protocol.Reset{}}})
}
