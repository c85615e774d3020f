package runner

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// Session is a framework's subscription. gateway.LocalSession implements it.
type Session interface {
	Next(context.Context) ([]*scheduler.Event, error) // the leader shares the events
	Call(context.Context, *scheduler.Call) error      // adds the framework's ID; the leader retains the call
	Acknowledge(context.Context, []*mesos.TaskStatus) error
	Close(cause error)
}

// SubscribeFunc opens a Session, whose first event is SUBSCRIBED or ERROR.
type SubscribeFunc func(context.Context, *mesos.FrameworkInfo) (Session, error)

// subscribeTimeout is how long a framework may be without a session before that is reported as a problem.
const subscribeTimeout = time.Minute

// rejection is the message of an ERROR event.
type rejection string

func (r rejection) Error() string { return "framework refused: " + string(r) }

// framework manages the Core's subscription to the scheduler API. It subscribes when the Core first has work.
type framework[C Core[E], E any] struct {
	r       *Runner[C, E]
	term    *feature.Term
	id      string
	session atomic.Pointer[Session]
	begun   bool
	running sync.WaitGroup
	outbox  *outbox
	acks    ackQueue
}

func newFramework[C Core[E], E any](r *Runner[C, E], term *feature.Term, id string) *framework[C, E] {
	return &framework[C, E]{r: r, term: term, id: id, outbox: newOutbox(), acks: ackQueue{wake: make(chan struct{}, 1)}}
}

func (f *framework[C, E]) wait() { f.running.Wait() }

// begin subscribes the framework, and keeps the subscription open until ctx is canceled.
func (f *framework[C, E]) begin(ctx context.Context, info *mesos.FrameworkInfo) {
	f.begun = true
	f.running.Go(func() { f.outbox.deliver(ctx, f.call) })
	f.running.Go(func() { f.acks.deliver(ctx, f.acknowledge) })
	f.running.Go(func() { f.staySubscribed(ctx, info) })
}

func (f *framework[C, E]) staySubscribed(ctx context.Context, info *mesos.FrameworkInfo) {
	lost := time.Now()
	for ctx.Err() == nil {
		info.Id = nil
		if f.id != "" {
			info.Id = &mesos.FrameworkID{Value: new(f.id)}
		}
		s, err := f.r.cfg.Subscribe(ctx, info)
		if err == nil {
			err = f.receive(ctx, s)
			s.Close(err)
			lost = time.Now()
		}
		if ctx.Err() != nil {
			return
		}

		message, rejected := errors.AsType[rejection](err)
		if !rejected && !errors.Is(err, ErrNotStored) && time.Since(lost) < subscribeTimeout {
			f.r.cfg.Log.Info("session lost", "store", f.r.cfg.Store, "err", err)
			backoff.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		f.r.cfg.Log.Warn("scheduler failed to subscribe", "store", f.r.cfg.Store, "err", err)
		f.r.updateHealth(func(h *Health) { h.SubscribeError = err.Error() })

		// An operator has removed the framework, or its failover timeout has expired. The event has no error code, so
		// compare the message with the text that Mesos defines.
		if mesos.Error(message) == registry.ErrFrameworkRemoved {
			f.id = ""
			f.r.put(job[C]{func(core C, now time.Time) error { core.FrameworkRemoved(now); return nil }, func(error) {}})
		}
		backoff.Sleep(ctx, time.Second)
	}
}

// receive passes a session's events to the Core until the session ends.
func (f *framework[C, E]) receive(ctx context.Context, s Session) error {
	for {
		events, err := s.Next(ctx)
		if err != nil {
			return err
		}
		for i, e := range events {
			switch e.GetType() {
			case scheduler.Event_SUBSCRIBED:
				if err := f.handleSubscribed(ctx, s, e.GetSubscribed().GetFrameworkId().GetValue()); err != nil {
					return err
				}
			case scheduler.Event_ERROR:
				f.enqueue(events[:i])
				return rejection(e.GetError().GetMessage())
			case scheduler.Event_UPDATE:
				f.outbox.confirm(e.GetUpdate().GetStatus())
			}
		}
		f.enqueue(events)
	}
}

func (f *framework[C, E]) handleSubscribed(ctx context.Context, s Session, id string) error {
	f.id = id
	f.session.Store(&s)
	f.r.updateHealth(func(h *Health) { h.SubscribeError = "" })
	if id == f.r.FrameworkID() {
		// An untracked task may have reappeared while the framework was disconnected.
		f.call(ctx, &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		return nil
	}

	// Store the framework ID before any task is launched.
	entry := &registry.Entry{Store: &f.r.cfg.Store, Key: new(frameworkKey), Value: []byte(id)}
	if err := f.r.store(ctx, f.term, []*registry.Entry{entry}); err != nil {
		return err
	}
	f.r.id.Store(id)
	return nil
}

// enqueue passes events to the Core. Status updates are acknowledged after the resulting writes are committed.
func (f *framework[C, E]) enqueue(events []*scheduler.Event) {
	handle := func(core C, now time.Time) error {
		for _, e := range events {
			core.Handle(now, e)
		}
		return nil
	}
	f.r.put(job[C]{handle, func(err error) {
		if err == nil {
			f.acks.put(events)
		}
	}})
}

// call sends one of the Core's calls to the leader. It does not retry a failed call, because the driver recovers by
// reconciling tasks and repeating its requests for offers.
func (f *framework[C, E]) call(ctx context.Context, c *scheduler.Call) {
	s := f.session.Load()
	if s == nil {
		return // without a session, there are no offers or tasks for the call to act on
	}
	if err := (*s).Call(ctx, c); err != nil && ctx.Err() == nil {
		f.r.cfg.Log.Info("scheduler call failed", "store", f.r.cfg.Store, "call", c.GetType().String(), "err", err)
	}
}

// acknowledge does not retry either, because agents resend their updates.
func (f *framework[C, E]) acknowledge(ctx context.Context, statuses []*mesos.TaskStatus) {
	if err := (*f.session.Load()).Acknowledge(ctx, statuses); err != nil && ctx.Err() == nil {
		f.r.cfg.Log.Info("failed to acknowledge status updates", "store", f.r.cfg.Store, "err", err)
	}
}
