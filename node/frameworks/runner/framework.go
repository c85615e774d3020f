package runner

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// framework is the Core's subscription, from when it first needs one.
type framework[C Core[E], E any] struct {
	r       *Runner[C, E]
	id      string
	session atomic.Pointer[client.Session]
	begun   bool
	running sync.WaitGroup
	outbox  *outbox
}

func newFramework[C Core[E], E any](r *Runner[C, E], id string) *framework[C, E] {
	return &framework[C, E]{r: r, id: id, outbox: newOutbox()}
}

func (f *framework[C, E]) wait() { f.running.Wait() }

// begin subscribes, and stays subscribed until ctx ends.
func (f *framework[C, E]) begin(ctx context.Context, info *mesos.FrameworkInfo) {
	if f.begun {
		return
	}
	f.begun = true
	f.running.Go(func() { f.outbox.deliver(ctx, f.call) })
	f.running.Go(func() {
		for ctx.Err() == nil {
			if info.Id = nil; f.id != "" {
				info.Id = &mesos.FrameworkID{Value: proto.String(f.id)}
			}
			err := client.Run(ctx, client.Framework{Info: info, Handle: f.handle, Handover: true, Log: f.r.cfg.Log}, f.r.cfg.Node)
			if ctx.Err() != nil {
				return
			}
			f.r.cfg.Log.Warn("scheduler not subscribed", "store", f.r.cfg.Store, "err", err)
			if removed(err) {
				f.id = ""
				f.r.put(job[C]{func(core C, now time.Time) error { core.Lost(now); return nil }, func(error) {}})
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
}

// removed: an operator has torn the framework down, or it was away for longer than its timeout.
func removed(err error) bool {
	refusal, ok := errors.AsType[*client.Refusal](err)
	return ok && strings.Contains(refusal.Message, "removed")
}

// handle hands events to the Core. A status is acknowledged when what came of it is stored.
func (f *framework[C, E]) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	do, done := func(core C, now time.Time) error { core.Handle(now, e); return nil }, func(error) {}
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.session.Store(s)
		if id := s.FrameworkID().GetValue(); id != f.id {
			f.id = id
			// Before it launches anything.
			if err := f.r.store(ctx, []*registry.Entry{{Store: &f.r.cfg.Store, Key: proto.String(frameworkKey), Value: []byte(id)}}); err != nil {
				return err
			}
			f.r.id.Store(id)
		} else { // a task that the Core has given up may have come back while nobody listened
			f.call(ctx, &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		}
	case scheduler.Event_UPDATE:
		status := e.GetUpdate().GetStatus()
		f.r.put(job[C]{do, func(err error) {
			if err == nil {
				_ = s.Acknowledge(ctx, status) // it fails only with the session, and then the status comes again
			}
		}})
		return client.ErrUnacknowledged
	}
	f.r.put(job[C]{do, done})
	return nil
}

// call makes a call of the Core. One that fails is not made again: the Core hears of its tasks, and of offers, anew
// when there is another session.
func (f *framework[C, E]) call(ctx context.Context, c *scheduler.Call) {
	s := f.session.Load()
	if s == nil {
		return // there were no offers and no tasks
	}
	if c.GetUpdateFramework() != nil {
		c.UpdateFramework.FrameworkInfo.Id = s.FrameworkID()
	}
	if err := s.Call(ctx, c); err != nil && ctx.Err() == nil {
		f.r.cfg.Log.Info("call not taken", "store", f.r.cfg.Store, "call", c.GetType().String(), "err", err)
	}
}
