package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// ErrViewPending means that a reader timed out while the leader's view was being transferred. A later read can succeed
// once the transfer is complete.
var ErrViewPending = errors.New("the cluster view is still being transferred from the leader")

// LeaderReplicaFunc returns the leader's own replica and term while this node is the leader, and nil otherwise.
type LeaderReplicaFunc func() (*Replica, uint64)

// Views provides the cluster view on every node. On the leader, it returns the leader's own view. On other nodes, it
// replicates the view from the leader for as long as there are readers.
type Views struct {
	leading LeaderReplicaFunc
	uplink  *Uplink[*protocol.Seek, *protocol.ViewEvent]

	mu          sync.Mutex
	remote      *Replica
	follows     uint64 // term of the leader whose view is being replicated
	observed    Position
	readers     int
	idle        time.Time     // when the last reader finished
	wanted      chan struct{} // signals Run that there is a reader
	idleClosing bool          // the link is being closed because it is idle, not because it failed
	previous    previousView

	suspended suspendedView
	received  atomic.Uint64 // snapshot events received, summed over all links
}

const (
	idleAfter       = 30 * time.Second      // how long a replica is maintained after its last reader
	recheckInterval = 50 * time.Millisecond // how often a waiting reader checks whether this node has become the leader
)

// Position is the position of the latest message that this node received from a leader: the leader's term, and the
// number of view events that it had published.
type Position struct{ Term, Published uint64 }

// Observe records the position of a message that this node has received from the leader. Later reads wait until the
// view has reached that position. A client therefore never reads a state that is older than an event that it has
// already received.
func (v *Views) Observe(h Position) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.observed = h
}

// NewViews returns the Views for the node self. If log is nil, nothing is logged.
func NewViews(self string, locator LeaderLocator, dial Dial, leading LeaderReplicaFunc, log *slog.Logger) *Views {
	return &Views{
		leading: leading,
		uplink:  NewUplink[*protocol.Seek](self, ViewProtocol, locator, dial, Acceptor[*protocol.Seek, *protocol.ViewEvent](noPort{}), log),
		remote:  NewReplica(),
		wanted:  make(chan struct{}, 1),
	}
}

// noPort rejects all links, because the leader reads its own replica directly.
type noPort struct{}

func (noPort) Open(string, Sender[*protocol.ViewEvent]) (uint64, Receiver[*protocol.Seek], error) {
	return 0, nil, errors.New("the leader does not replicate its own view")
}

// Snapshot returns the current leader's view, which must not be modified. It waits for one until ctx is canceled.
func (v *Views) Snapshot(ctx context.Context) (*view.View, error) {
	s, done, err := readWhenComplete(ctx, v, (*Replica).Snapshot)
	if err == nil {
		done()
	}
	return s, err
}

// Ready reports whether a view is available without waiting. If not, it starts fetching the view from the leader.
func (v *Views) Ready() bool { return v.Latest() != nil }

// Latest is like Snapshot, but returns nil instead of waiting.
func (v *Views) Latest() *view.View {
	r, _, done := v.replica()
	defer done()
	return r.last()
}

// TasksOfUnregisteredAgents returns the tasks of the agents that view s lists as not yet re-registered. The tasks come
// from the previous leader's view, so they are available only if this node was replicating that view.
func (v *Views) TasksOfUnregisteredAgents(s *view.View) []*mesos.Task { return v.previous.awaited(s) }

// CompletedTasks returns the completed tasks from the latest view that this node replicated from another leader, or nil
// if there is none.
func (v *Views) CompletedTasks() []*mesos.Task {
	s := v.remote.last()
	if s == nil {
		s = v.previous.last()
	}
	if s == nil {
		return nil
	}
	return s.CompletedTasks()
}

// Watch returns a snapshot and the events that follow it. The caller must call done when it has finished. When the
// leader changes, the watch fails with ErrWatchEnded and the caller should watch again.
func (v *Views) Watch(ctx context.Context) (w *Watch, done func(), err error) {
	w, left, err := readWhenComplete(ctx, v, (*Replica).Watch)
	if err != nil {
		return nil, nil, err
	}
	return w, func() { w.Close(); left() }, nil
}

// readWhenComplete calls read as soon as a complete view is available. The view is this node's own if it is the leader,
// and a replica otherwise. Both are checked repeatedly, because leadership may change during the wait.
func readWhenComplete[T any](ctx context.Context, v *Views, read func(*Replica, context.Context) (T, error)) (out T, done func(), err error) {
	v.mu.Lock()
	heard, received := v.observed, v.received.Load()
	v.mu.Unlock()
	for {
		r, term, done := v.replica()
		turn, cancel := context.WithTimeoutCause(ctx, recheckInterval, errReplicaEnded)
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
			err = errors.Join(ErrViewPending, err)
		}
		return out, nil, fmt.Errorf("the cluster view is unavailable: %w", err)
	}
}

// catchUp waits until replica r has reached the position `received`, which is the latest position that this node had
// seen when the read began. It does not wait for later positions, because a replica on a slow network might never catch
// up. term is this node's term if it is the leader, and 0 otherwise.
func (v *Views) catchUp(ctx context.Context, r *Replica, term uint64, received Position) error {
	if err := r.waitForPosition(ctx, 0); err != nil {
		return err
	}
	v.mu.Lock()
	if term == 0 {
		term = v.follows
	}
	v.mu.Unlock()
	switch {
	case term > received.Term:
		return nil
	case term == received.Term:
		return r.waitForPosition(ctx, received.Published)
	}
	// The replica still follows an older leader, so wait until this attempt times out.
	<-ctx.Done()
	return context.Cause(ctx)
}

// replica returns the replica to read from, and the term if this node is the leader or 0 otherwise. The caller must
// call done when it has finished.
func (v *Views) replica() (r *Replica, term uint64, done func()) {
	if r, term := v.leading(); r != nil {
		// This node is the leader, so any saved view is from an earlier term.
		v.suspended.discard()
		return r, term, func() {}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.remote, 0, v.addReader()
}

// addReader registers a reader until leave is called. The caller must hold the lock.
func (v *Views) addReader() (leave func()) {
	v.readers++
	backoff.Wake(v.wanted)
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.readers--
		v.idle = time.Now()
	}
}

// Run maintains the replica while it has readers.
func (v *Views) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-v.wanted:
		}
		// Ignore a stale signal from a reader that has already finished.
		if !v.idleSince(time.Now().Add(-idleAfter)) {
			v.follow(ctx)
		}
	}
}

// follow maintains a link to the leader until there has been no reader for idleAfter.
func (v *Views) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = v.uplink.Run(ctx, (*remoteUser)(v)) // returns only when ctx is canceled
	}()
	tick := time.NewTicker(idleAfter / 3)
	defer tick.Stop()
	for ctx.Err() == nil && !v.idleSince(time.Now().Add(-idleAfter)) {
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	v.setIdleClosing(true)
	cancel()
	<-ended
	v.setIdleClosing(false)
}

// KeepSynced keeps the replica up to date, as if it had a reader, until release is called.
func (v *Views) KeepSynced() (release func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.addReader()
}

// setIdleClosing records whether the link is being closed because it has no readers. When the closing begins, it also
// reduces the previous leader's view to the tasks of agents that have not re-registered.
func (v *Views) setIdleClosing(begins bool) {
	v.mu.Lock()
	v.idleClosing = begins
	v.mu.Unlock()
	if !begins {
		return
	}
	r, _ := v.leading()
	if r == nil {
		r = v.remote
	}
	if s := r.last(); s != nil {
		v.previous.awaited(s)
	}
}

func (v *Views) idleSince(t time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.readers == 0 && !v.idle.After(t)
}

// remoteUser receives view events from the leader and applies them to the local replica.
type remoteUser Views

func (u *remoteUser) extendHello(h *protocol.Hello) {
	h.ExpandsEvents = new(true)
	u.suspended.restore(u.remote, h)
}

func (u *remoteUser) Connected(term uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if term == u.follows {
		// Only the link was lost and the leader is unchanged, so there is no previous leader's view to keep.
		u.previous.set(nil)
	}
	u.follows = term
}

func (u *remoteUser) Receive(e *protocol.ViewEvent) error {
	e, err := u.remote.expand(e)
	if err != nil {
		return err
	}
	if !u.remote.complete() {
		u.received.Add(1)
	}
	u.remote.Apply(e)
	if e.GetSynced() != nil {
		u.suspended.discard()
	}
	return nil
}

// Disconnected resets the replica, so that readers wait instead of getting stale data.
func (u *remoteUser) Disconnected() {
	u.mu.Lock()
	resting, term := u.idleClosing, u.follows
	u.mu.Unlock()
	u.suspended.save(u.remote, term)
	if s := u.remote.last(); s != nil && !resting {
		u.previous.set(s)
	}
	u.remote.Apply(resetEvent())
}
