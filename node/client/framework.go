package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Framework configures a Mesos framework for Run. Defaults are in square brackets.
type Framework struct {
	Info *mesos.FrameworkInfo // leave the ID unset for a new framework; Run does not modify Info

	// Handle is called for every event except heartbeats and errors, one at a time and in order. It may make calls on
	// the session. If it returns ErrDone, Run returns nil. If it returns ErrUnacknowledged, Run does not acknowledge
	// the status. A temporary error from a call makes Run resubscribe, and any other error stops Run.
	Handle func(ctx context.Context, s *Session, e *scheduler.Event) error

	Suppressed []string      // roles for which offers are initially suppressed
	Teardown   bool          // tear down the framework and its tasks when Run returns
	Handover   bool          // stop making calls once ctx is canceled, because another Run will take over the framework
	Learn      bool          // keep track of the cluster's other addresses and fail over to them too
	Patience   time.Duration // how long to try to subscribe before failing [the failover timeout, at least 1m]
	Lost       func(error)   // called with the cause before each reconnection attempt [none]
	Log        *slog.Logger  // [none]
}

// ErrDone is returned by Framework.Handle when the framework's work is done.
var ErrDone = errors.New("framework is done")

// ErrUnacknowledged is returned by Framework.Handle for a status that Run must not acknowledge, because the framework
// acknowledges it later or wants it to be resent.
var ErrUnacknowledged = errors.New("status is not acknowledged")

// ErrRefused indicates that the cluster sent an ERROR event or denied the subscription. Resubscribing will not help.
var ErrRefused = errors.New("framework refused")

// Refusal wraps ErrRefused with the cluster's error message.
type Refusal struct{ Message string }

func (r *Refusal) Error() string { return ErrRefused.Error() + ": " + r.Message }

// Unwrap returns ErrRefused.
func (r *Refusal) Unwrap() error { return ErrRefused }

// ErrLeft indicates that Run returned without completing the requested teardown. The framework and its tasks remain
// until the failover timeout expires.
var ErrLeft = errors.New("framework was not torn down")

const (
	firstBackoff    = 100 * time.Millisecond
	lastBackoff     = 5 * time.Second
	teardownTimeout = 10 * time.Second
	// subscribeGrace is how long a canceled Run waits for the response to SUBSCRIBE, and then for the first event. The
	// cluster may already have created the framework, and a teardown needs its ID.
	subscribeGrace = 2 * time.Second
)

// Run keeps a framework subscribed through one of the nodes until ctx is canceled, the framework is done, or the
// cluster rejects it. Run acknowledges each status after Handle has processed it.
//
// When the session is lost, Run resubscribes with the same framework ID through another node. It also leaves a node
// that is switched off, within seconds: see Cluster.Monitor. After resubscribing, it requests the
// status of all unfinished tasks that it has launched, and repeats the request until each task has a response. It does
// the same after a launch call fails with an unknown outcome. Handle receives the responses as status updates, so it
// may see the same state twice.
func Run(ctx context.Context, f Framework, nodes ...*Client) error {
	cluster, err := NewCluster(ClusterConfig{Nodes: nodes, Learn: f.Learn})
	if err != nil {
		return fmt.Errorf("run framework: %w", err)
	}
	if f.Log == nil {
		f.Log = slog.New(slog.DiscardHandler)
	}
	if f.Learn {
		following, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { cluster.Follow(following) })
		defer running.Wait()
		defer cancel()
	}
	r := &runner{
		Framework: f, subscription: newSubscription(f.Info, f.Suppressed), cluster: cluster,
		retry: backoff.Backoff{Min: firstBackoff, Max: lastBackoff}, lost: time.Now(), tasks: newTasks(),
	}
	return r.run(ctx)
}

func (r *runner) run(ctx context.Context) error {
	for {
		node, err := r.cluster.Connect(ctx)
		address := r.cluster.Current().Address()
		if err == nil {
			err = r.session(ctx, node)
		}
		switch {
		case errors.Is(err, ErrDone):
			return nil
		case ctx.Err() != nil:
			return r.interrupted(ctx)
		case !shouldResubscribe(err):
			return fmt.Errorf("run framework: %w", err)
		case time.Since(r.lost) > r.patience():
			return fmt.Errorf("run framework: not subscribed for %s: %w", r.patience(), err)
		}
		r.Log.Info("session lost", "node", address, "err", err)
		if r.Lost != nil {
			r.Lost(err)
		}
		if !r.wait(ctx) {
			return r.interrupted(ctx)
		}
		if node != nil {
			r.replace(ctx, node, err)
		}
	}
}

// replace moves on from the node of a session that has ended with cause. That node may still pass a probe.
func (r *runner) replace(ctx context.Context, node *Client, cause error) {
	if hasStatus(cause, http.StatusServiceUnavailable) {
		if _, err := r.cluster.ReplaceLeaderless(ctx, node); err == nil {
			return
		}
	}
	if _, err := r.cluster.Replace(ctx, node); err != nil {
		r.Log.Debug("found no other node", "node", node.Address(), "err", err)
	}
}

// patience returns how long to try to subscribe. The cluster keeps the framework's tasks for its failover timeout.
func (r *runner) patience() time.Duration {
	if r.Patience != 0 {
		return r.Patience
	}
	const maxSeconds = float64(math.MaxInt64 / time.Second)
	seconds := r.subscription.next().GetFrameworkInfo().GetFailoverTimeout()
	return max(time.Minute, time.Duration(min(seconds, maxSeconds)*float64(time.Second)))
}

// shouldResubscribe reports whether err can be resolved by subscribing again: the session or connection was lost, or
// the node is temporarily unavailable.
func shouldResubscribe(err error) bool {
	return Temporary(err) || errors.Is(err, ErrSilent) || forbidden(err) && !errors.Is(err, ErrRefused)
}

// forbidden reports whether err is a 403 response, which means that the framework is no longer subscribed or is not
// allowed to subscribe.
func forbidden(err error) bool {
	return hasStatus(err, http.StatusForbidden)
}

// runner holds the state of one call to Run. Only Run's goroutine accesses it, except for the fields tasks and
// subscription.
type runner struct {
	Framework
	subscription *subscription
	retry        backoff.Backoff
	lost         time.Time // when the last session ended
	tornDown     bool      // the framework has been torn down
	cluster      *Cluster
	tasks        *tasks
}

// recordCall records the result of a call. It runs in the goroutine that made the call.
func (r *runner) recordCall(call *scheduler.Call, err error) {
	if err != nil {
		r.tasks.failed(call, err)
		return
	}
	r.subscription.applyCall(call)
}

// interrupted returns the reason why ctx was canceled. The error wraps ErrLeft if the framework should have been torn
// down but was not.
func (r *runner) interrupted(ctx context.Context) error {
	if r.Teardown && r.subscription.id() != nil && !r.tornDown {
		return fmt.Errorf("%w: %w", ErrLeft, context.Cause(ctx))
	}
	return context.Cause(ctx)
}

// wait sleeps for the current backoff and doubles it. It returns false if ctx is canceled first.
func (r *runner) wait(ctx context.Context) bool {
	return backoff.Sleep(ctx, r.retry.Next())
}

// session subscribes through the given node and handles events until the session ends. When ctx is canceled, the
// session stays open until the teardown is done, because only a connected framework can request a teardown.
func (r *runner) session(ctx context.Context, node *Client) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	monitored, stopMonitor := r.cluster.Monitor(context.WithoutCancel(ctx), node)
	defer stopMonitor()
	inner, cancel := context.WithCancel(monitored)
	defer cancel()
	stop := r.abortOnCancel(ctx, cancel)
	s, err := node.Subscribe(inner, r.subscription.next())
	stop()
	if forbidden(err) {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if err != nil {
		return err
	}
	if err := r.cluster.Refresh(ctx); err != nil {
		r.Log.Debug("failed to discover other nodes", "node", node.Address(), "err", err)
	}
	s.afterReplaced = func(abort func()) func() bool {
		return context.AfterFunc(monitored, func() {
			if errors.Is(context.Cause(monitored), errReplaced) {
				abort()
			}
		})
	}
	s.run, s.acks = r, newAcks(inner, s, r.Log)
	defer s.acks.close()
	events := newPump(s)
	defer events.close()
	err = r.serve(ctx, s, events)
	r.lost = time.Now()
	if !shouldResubscribe(err) && !errors.Is(err, ErrRefused) {
		if r.Teardown && ctx.Err() != nil && s.FrameworkID() == nil {
			events.skip(subscribeGrace) // the first event is SUBSCRIBED
		}
		r.leave(ctx, s)
	}
	return err
}

// abortOnCancel aborts a subscription attempt when ctx is canceled, unless stop is called first. If the framework must be
// torn down, the attempt gets subscribeGrace to complete.
func (r *runner) abortOnCancel(ctx context.Context, abort func()) (stop func()) {
	var grace time.Duration
	if r.Teardown {
		grace = subscribeGrace
	}
	stopped := make(chan struct{})
	unregister := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(grace):
			abort()
		case <-stopped:
		}
	})
	return func() { unregister(); close(stopped) }
}

// leave shuts down a session that is still connected. It sends the pending acknowledgements first.
func (r *runner) leave(ctx context.Context, s *Session) {
	if r.Handover && ctx.Err() != nil {
		return
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), teardownTimeout)
	defer cancel()
	s.acks.flush(last)
	if !r.Teardown || s.FrameworkID() == nil {
		return
	}
	err := s.Teardown(last)
	if r.tornDown = err == nil; !r.tornDown {
		r.Log.Warn("framework was not torn down", "framework_id", s.FrameworkID().GetValue(), "err", err)
	}
}

func (r *runner) serve(ctx context.Context, s *Session, events *pump) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case err := <-events.failed:
			return err
		case <-r.tasks.launchFailed:
			r.reconcile(ctx, s)
		case e := <-events.events:
			if err := r.event(ctx, s, e); err != nil {
				return err
			}
		}
	}
}

func (r *runner) event(ctx context.Context, s *Session, e *scheduler.Event) error {
	switch e.GetType() {
	case scheduler.Event_HEARTBEAT:
		r.reconcile(ctx, s)
		return nil
	case scheduler.Event_ERROR:
		return &Refusal{e.GetError().GetMessage()}
	case scheduler.Event_SUBSCRIBED:
		r.subscription.subscribed(s.FrameworkID())
		r.retry.Reset()
		r.tasks.markAllUnconfirmed()
		r.Log.Debug("subscribed", "framework_id", s.FrameworkID().GetValue(), "node", s.client.Address())
	}
	err := r.Handle(ctx, s, e)
	if e.GetType() != scheduler.Event_UPDATE {
		return err
	}
	unacknowledged := errors.Is(err, ErrUnacknowledged)
	if err != nil && !unacknowledged && !errors.Is(err, ErrDone) {
		return err
	}
	status := e.GetUpdate().GetStatus()
	r.tasks.seen(status)
	if unacknowledged {
		return nil
	}
	return errors.Join(err, s.Acknowledge(ctx, status))
}

// reconcile requests the status of tasks whose state is unconfirmed. It is called after a failed launch and on every
// heartbeat. The first heartbeat directly follows SUBSCRIBED. The request has to be repeated because the master ignores
// tasks whose agent has not re-registered yet.
func (r *runner) reconcile(ctx context.Context, s *Session) {
	doubtful := r.tasks.toReconcile()
	if len(doubtful) == 0 {
		return
	}
	if err := s.Reconcile(ctx, doubtful...); err != nil {
		r.Log.Info("failed to request task reconciliation", "tasks", len(doubtful), "err", err)
	}
}
