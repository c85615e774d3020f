package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// Core decides. What it wants done, and what has happened in its own words, E, is taken after
// each input; the entries are stored before the calls are made, so whoever leads next knows of them.
type Core[E any] interface {
	Framework() *mesos.FrameworkInfo // as which it subscribes
	Idle() bool                      // it needs no framework yet
	Handle(now time.Time, e *scheduler.Event)
	Lost(now time.Time)  // its framework was removed, and all tasks with it
	Tick(now time.Time)  // does what is due, and what follows from all that came before
	Deadline() time.Time // of the next Tick; zero: none is due
	Take() ([]*registry.Entry, []*scheduler.Call, []E)
}

// Config of a Runner. All but Newer and Log is required.
type Config[C Core[E], E any] struct {
	Store   string                                      // of the registry, where the Core's entries are
	New     func(entries map[string][]byte) (C, error)  // makes the Core of what is stored
	Entries func() map[string][]byte                    // what is stored
	Propose func(op *registry.Op, done func(err error)) // stores more
	Newer   func(e *registry.Entry) bool                // earlier versions would take it for something else [none is]
	Node    *client.Client                              // to subscribe at
	Publish func([]E)                                   // told what has happened; it does not wait
	Log     *slog.Logger
}

// frameworkKey is where the framework's ID is among the Core's entries.
const frameworkKey = "framework"

// clockMaySet is how long a deadline is waited for at most before it is compared with the clock again: a machine that
// starts without the time is told it later, and what is due at night would be late by hours.
const clockMaySet = time.Minute

// ErrAway: this node does not lead, or not any more. What was asked for has not been done.
var ErrAway = errors.New("the scheduler does not run here")

// ErrNotStored: what was asked for could not be stored, and is not done unless the cause says that this is not known.
var ErrNotStored = errors.New("not stored")

// errUnanswered: the leadership ended first.
var errUnanswered = fmt.Errorf("%w, or not known to be: what was asked for may or may not be done", ErrNotStored)

// Runner runs a Core while its node leads.
type Runner[C Core[E], E any] struct {
	cfg Config[C, E]
	id  atomic.Value // a string: its framework's ID, as it is stored

	storing chan struct{} // held while something is stored: any other write would discard the parts that are staged

	mu    sync.Mutex
	open  bool // Lead runs
	queue []job[C]
	wake  chan struct{}
}

// job is something that is done with the Core. done is called when what came of it is stored.
type job[C any] struct {
	do   func(core C, now time.Time) error
	done func(error)
}

// New returns a Runner that does nothing until Lead.
func New[C Core[E], E any](cfg Config[C, E]) *Runner[C, E] {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Runner[C, E]{cfg: cfg, storing: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
}

// Lead runs the Core until ctx ends. One that fails, or decides what cannot be stored, is made anew of
// what is stored.
func (r *Runner[C, E]) Lead(ctx context.Context) {
	r.setOpen(true)
	defer r.setOpen(false)
	for ctx.Err() == nil {
		err := r.run(ctx)
		if ctx.Err() != nil {
			return
		}
		r.cfg.Log.Warn("scheduler begins anew", "store", r.cfg.Store, "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// FrameworkID is that of the Core's framework, "" before it has one.
func (r *Runner[C, E]) FrameworkID() string {
	id, _ := r.id.Load().(string)
	return id
}

func (r *Runner[C, E]) setOpen(open bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = open
	if !open {
		r.refuse(ErrAway)
	}
}

// Leading: Lead runs.
func (r *Runner[C, E]) Leading() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open
}

// refuse ends what waits.
func (r *Runner[C, E]) refuse(err error) {
	for _, j := range r.queue {
		go j.done(err)
	}
	r.queue = nil
}

func (r *Runner[C, E]) put(j job[C]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.open {
		go j.done(ErrAway)
		return
	}
	r.queue = append(r.queue, j)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Runner[C, E]) take() []job[C] {
	r.mu.Lock()
	defer r.mu.Unlock()
	jobs := r.queue
	r.queue = nil
	return jobs
}

// Do has f look at the Core or change it, apart from all else that is done with it, and returns when
// the change is stored. f must be quick, and keep nothing that the Core changes.
func (r *Runner[C, E]) Do(ctx context.Context, f func(core C, now time.Time) error) error {
	done := make(chan error, 1)
	r.put(job[C]{f, func(err error) { done <- err }})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run is one life of the Core.
func (r *Runner[C, E]) run(ctx context.Context) error {
	stored := r.cfg.Entries()
	id := string(stored[frameworkKey])
	r.id.Store(id)
	delete(stored, frameworkKey)
	core, err := r.cfg.New(stored)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	f := newFramework(r, id)
	defer f.wait()
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if !core.Idle() {
			f.begin(ctx, core.Framework())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.wake:
		case <-timer.C:
		}
		if err := r.step(ctx, core, f); err != nil {
			return err
		}
		timer.Stop()
		if next := core.Deadline(); !next.IsZero() {
			timer.Reset(min(max(time.Until(next), 0), clockMaySet))
		}
	}
}

// step does all that waits, stores what came of it, and then does what the Core wants.
func (r *Runner[C, E]) step(ctx context.Context, core C, f *framework[C, E]) (err error) {
	jobs := append(r.take(), job[C]{func(core C, now time.Time) error { core.Tick(now); return nil }, func(error) {}})
	results := make([]error, len(jobs))
	defer func() {
		if p := recover(); p != nil {
			r.cfg.Log.Error("the scheduler failed", "store", r.cfg.Store, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = fmt.Errorf("the scheduler failed: %v", p)
		}
		for i, j := range jobs {
			if err != nil {
				results[i] = err
			}
			j.done(results[i])
		}
	}()
	for i, j := range jobs {
		results[i] = j.do(core, time.Now())
	}
	writes, calls, events := core.Take()
	if err := r.store(ctx, writes); err != nil {
		return err
	}
	if len(events) > 0 {
		r.cfg.Publish(events)
	}
	f.outbox.put(calls)
	return nil
}

// maxStored bounds what is stored by one operation, in bytes. The log keeps a buffer as large as the largest
// that it has written, for each of its files.
const maxStored = 1 << 19

// store has the registry take in all writes or none.
func (r *Runner[C, E]) store(ctx context.Context, writes []*registry.Entry) error {
	r.storing <- struct{}{} // its holder ends with the leadership, too
	defer func() { <-r.storing }()
	parts := split(writes)
	if len(parts) > 1 {
		for i, part := range parts {
			err := r.propose(ctx, &registry.Op{Op: &registry.Op_StageEntries{StageEntries: &registry.StageEntries{
				Store: &r.cfg.Store, Entries: part, Part: proto.Uint32(uint32(i)), Last: proto.Bool(i == len(parts)-1),
			}}})
			if errors.Is(err, registry.ErrTooNew) {
				break // parts that were staged count for nothing without the last
			}
			if err != nil || i == len(parts)-1 {
				return err
			}
		}
	}
	for _, part := range parts {
		if err := r.propose(ctx, r.update(part)); err != nil {
			return err
		}
	}
	return nil
}

// split makes parts that one operation may store.
func split(writes []*registry.Entry) (parts [][]*registry.Entry) {
	for len(writes) > 0 {
		n, size := 0, 0
		for n < len(writes) && (n == 0 || size+proto.Size(writes[n]) <= maxStored) {
			size += proto.Size(writes[n])
			n++
		}
		parts, writes = append(parts, writes[:n]), writes[n:]
	}
	return parts
}

func (r *Runner[C, E]) propose(ctx context.Context, op *registry.Op) error {
	done := make(chan error, 1)
	r.cfg.Propose(op, func(err error) { done <- err })
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotStored, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errUnanswered, context.Cause(ctx))
	}
}

// update is of a kind that the quorum takes only when all its members know what the entries mean: an earlier version
// that leads next would do something else.
func (r *Runner[C, E]) update(writes []*registry.Entry) *registry.Op {
	update := &registry.UpdateEntries{Entries: writes}
	if r.cfg.Newer != nil && slices.ContainsFunc(writes, r.cfg.Newer) {
		return &registry.Op{Op: &registry.Op_UpdateNewerEntries{UpdateNewerEntries: update}}
	}
	return &registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: update}}
}
