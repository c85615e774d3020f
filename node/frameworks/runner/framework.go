package runner

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/client"
	"muster/node/feature"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// framework manages the Core's subscription to the scheduler API. It subscribes when the Core first has work.
type framework[C Core[E], E any] struct {
	r       *Runner[C, E]
	term    *feature.Term
	id      string
	session atomic.Pointer[client.Session]
	begun   bool
	running sync.WaitGroup
	outbox  *outbox
}

func newFramework[C Core[E], E any](r *Runner[C, E], term *feature.Term, id string) *framework[C, E] {
	return &framework[C, E]{r: r, term: term, id: id, outbox: newOutbox()}
}

func (f *framework[C, E]) wait() { f.running.Wait() }

// begin subscribes the framework if it is not subscribed yet, and keeps the subscription open until ctx is canceled.
func (f *framework[C, E]) begin(ctx context.Context, info *mesos.FrameworkInfo) {
	if f.begun {
		return
	}
	f.begun = true
	f.running.Go(func() { f.outbox.deliver(ctx, f.call) })
	f.running.Go(func() {
		for ctx.Err() == nil {
			if info.Id = nil; f.id != "" {
				info.Id = &mesos.FrameworkID{Value: new(f.id)}
			}
			// The failover timeout is too long to wait before reporting a problem.
			err := client.Run(ctx, client.Framework{
				Info: info, Handle: f.handle, Handover: true, Patience: time.Minute, Log: f.r.cfg.Log,
			}, f.r.cfg.Node)
			if ctx.Err() != nil {
				return
			}
			f.r.cfg.Log.Warn("scheduler failed to subscribe", "store", f.r.cfg.Store, "err", err)
			f.r.updateHealth(func(h *Health) { h.SubscribeError = err.Error() })
			if removed(err) {
				f.id = ""
				f.r.put(job[C]{func(core C, now time.Time) error { core.FrameworkRemoved(now); return nil }, func(error) {}})
			}
			backoff.Sleep(ctx, time.Second)
		}
	})
}

// removed reports whether an ERROR event means that the framework was removed, either by an operator or because its
// failover timeout expired. The event has no error code, so removed compares the message with the text that Mesos
// defines.
func removed(err error) bool {
	refusal, ok := errors.AsType[*client.Refusal](err)
	return ok && mesos.Error(refusal.Message) == registry.ErrFrameworkRemoved
}

// handle passes an event to the Core. A status update is acknowledged after the resulting writes are committed.
func (f *framework[C, E]) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	do := func(core C, now time.Time) error {
		core.Handle(now, e)
		return nil
	}
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.session.Store(s)
		f.r.updateHealth(func(h *Health) { h.SubscribeError = "" })
		if id := s.FrameworkID().GetValue(); id != f.id {
			f.id = id
			// Store the framework ID before any task is launched.
			entry := &registry.Entry{Store: &f.r.cfg.Store, Key: new(frameworkKey), Value: []byte(id)}
			if err := f.r.store(ctx, f.term, []*registry.Entry{entry}); err != nil {
				return err
			}
			f.r.id.Store(id)
		} else { // an untracked task may have reappeared while the framework was disconnected
			f.call(ctx, &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		}
	case scheduler.Event_UPDATE:
		status := e.GetUpdate().GetStatus()
		f.outbox.confirm(status)
		f.r.put(job[C]{do, func(err error) {
			if err == nil {
				_ = s.Acknowledge(ctx, status) // fails only if the session is lost; the update is then sent again
			}
		}})
		return client.ErrUnacknowledged
	}
	f.r.put(job[C]{do, func(error) {}})
	return nil
}

// call sends one of the Core's calls to the leader. It does not retry a failed call, because the driver recovers by
// reconciling tasks and repeating its requests for offers.
func (f *framework[C, E]) call(ctx context.Context, c *scheduler.Call) {
	s := f.session.Load()
	if s == nil {
		return // without a session, there are no offers or tasks for the call to act on
	}
	if c.GetUpdateFramework() != nil {
		c.UpdateFramework.FrameworkInfo.Id = s.FrameworkID()
	}
	if err := s.Call(ctx, c); err != nil && ctx.Err() == nil {
		f.r.cfg.Log.Info("scheduler call failed", "store", f.r.cfg.Store, "call", c.GetType().String(), "err", err)
	}
}
