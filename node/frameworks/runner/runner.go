package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// Core is the logic of a built-in scheduler. It does no I/O. After each batch of inputs, the runner collects the Core's
// registry writes, scheduler calls and events (of type E). The runner commits the writes before it sends the calls, so
// that the next leader knows about every task.
//
// The Core shares its events and calls with the leader, so it must never modify them, or anything that they point to.
type Core[E any] interface {
	Framework() *mesos.FrameworkInfo // returns the FrameworkInfo to subscribe with
	Idle() bool                      // reports whether the scheduler does not need a framework yet
	Handle(now time.Time, e *scheduler.Event)
	FrameworkRemoved(now time.Time) // called when the framework was removed, together with all its tasks
	Tick(now time.Time)             // processes the preceding inputs and any expired deadlines
	Deadline() time.Time            // time of the next Tick; zero if none is due
	TakeOutput() ([]*registry.Entry, []*scheduler.Call, []E)
	Problems() []driver.Problem // returns the quarantined definitions
}

// Config configures a Runner. All fields except Log are required.
type Config[C Core[E], E any] struct {
	Store     string                                     // the registry store that holds the Core's entries
	New       func(entries map[string][]byte) (C, error) // restores the Core
	Subscribe SubscribeFunc
	Publish   func([]E) // receives the Core's events; must not block
	Log       *slog.Logger
}

// frameworkKey is the key of the framework ID among the Core's entries.
const frameworkKey = "framework"

// maxSleep limits how long the runner waits before it compares a deadline with the clock again. A machine can boot
// with a wrong clock that is corrected later.
const maxSleep = time.Minute

// ErrNotLeader means that this node is not the leader. The request had no effect.
var ErrNotLeader = feature.Errorf(http.StatusServiceUnavailable, "the scheduler is not running on this node")

// ErrNotStored means that a request could not be committed. The request had no effect, unless the error message says
// that the outcome is unknown.
var ErrNotStored = feature.Errorf(http.StatusServiceUnavailable, "not stored")

// errOutcomeUnknown means that the leadership ended before the commit was confirmed.
var errOutcomeUnknown = fmt.Errorf("%w, or lost leadership: the request may or may not have been applied", ErrNotStored)

// Runner runs a Core while its node leads.
type Runner[C Core[E], E any] struct {
	cfg Config[C, E]
	id  atomic.Value // the stored framework ID, a string

	storing chan struct{} // serializes commits; a concurrent write would discard the staged parts of a commit
	steps   stepLimit

	mu     sync.Mutex
	open   bool // requests are accepted
	health Health
	queue  []job[C]
	wake   chan struct{}
}

// job is a function that runs with access to the Core. The done callback is called after the function's writes are
// committed.
type job[C any] struct {
	do   func(core C, now time.Time) error
	done func(error)
}

// New returns a Runner, which is inactive until Lead or Run is called.
func New[C Core[E], E any](cfg Config[C, E]) *Runner[C, E] {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Runner[C, E]{
		cfg: cfg, storing: make(chan struct{}, 1), steps: newStepLimit(), wake: make(chan struct{}, 1),
	}
}

// Lead runs the Core until the term ends. Requests are accepted as soon as Lead returns.
func (r *Runner[C, E]) Lead(term *feature.Term) {
	r.setOpen(true)
	term.Go(func(ctx context.Context) { r.Run(ctx, term) })
}

// Run runs the Core until ctx is cancelled. If the Core panics or its writes cannot be committed, Run creates a new
// Core from the stored entries.
func (r *Runner[C, E]) Run(ctx context.Context, term *feature.Term) {
	r.setOpen(true)
	defer r.setOpen(false)
	for ctx.Err() == nil {
		err := r.runCore(ctx, term)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errCrashed) {
			r.recordCrash(err)
		}
		r.cfg.Log.Warn("restarting scheduler", "store", r.cfg.Store, "err", err)
		backoff.Sleep(ctx, time.Second)
	}
}

// FrameworkID returns the ID of the Core's framework, or "" before it has one.
func (r *Runner[C, E]) FrameworkID() string {
	id, _ := r.id.Load().(string)
	return id
}

func (r *Runner[C, E]) setOpen(open bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open, r.health = open, Health{}
	if !open {
		r.failQueued(ErrNotLeader)
	}
}

// Leading reports whether the Runner accepts requests.
func (r *Runner[C, E]) Leading() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open
}

// failQueued fails all queued jobs. r.mu must be held.
func (r *Runner[C, E]) failQueued(err error) {
	for _, j := range r.queue {
		go j.done(err)
	}
	r.queue = nil
}

func (r *Runner[C, E]) put(j job[C]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.open {
		go j.done(ErrNotLeader)
		return
	}
	r.queue = append(r.queue, j)
	r.Wake()
}

// Wake makes the Core tick. It does not block.
func (r *Runner[C, E]) Wake() { backoff.Wake(r.wake) }

func (r *Runner[C, E]) take() []job[C] {
	r.mu.Lock()
	defer r.mu.Unlock()
	jobs := r.queue
	r.queue = nil
	select {
	case <-r.wake: // it was for these jobs, or for the Tick that follows them
	default:
	}
	return jobs
}

// Do runs f with exclusive access to the Core, and returns after the changes made by f are committed. The function f
// must return quickly, and must not retain references to data that the Core modifies later.
func (r *Runner[C, E]) Do(ctx context.Context, f func(core C, now time.Time) error) error {
	done := make(chan error, 1)
	r.put(job[C]{f, func(err error) { done <- err }})
	backoff.Wake(r.steps.requested)
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// runCore restores the Core and runs it until it fails or ctx is cancelled.
func (r *Runner[C, E]) runCore(ctx context.Context, term *feature.Term) error {
	var stored map[string][]byte
	term.Read(func(s *registry.State) { stored = s.Entries(r.cfg.Store) })
	id := string(stored[frameworkKey])
	r.id.Store(id)
	delete(stored, frameworkKey)
	core, err := r.restore(stored)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	f := newFramework(r, term, id)
	defer f.wait()
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if !f.begun && (id != "" || !core.Idle()) { // an existing framework may still have tasks that must be killed
			f.begin(ctx, core.Framework())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.wake:
		case <-timer.C:
		}
		if c, ok := any(core).(batching); ok && c.BatchesEvents() {
			r.steps.wait(ctx)
		}
		if err := r.step(ctx, core, f); err != nil {
			return err
		}
		timer.Stop()
		if next := core.Deadline(); !next.IsZero() {
			timer.Reset(min(max(time.Until(next), 0), maxSleep))
		}
	}
}

// restore creates the Core from the stored entries. On failure, restore fails the queued requests immediately, so that
// they do not have to wait for their timeout.
func (r *Runner[C, E]) restore(stored map[string][]byte) (core C, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = r.logPanic(p)
		}
		if err != nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.failQueued(err)
		}
	}()
	if core, err = r.cfg.New(stored); err != nil {
		return core, crashed(err)
	}
	return core, nil
}

func (r *Runner[C, E]) logPanic(p any) error {
	r.cfg.Log.Error("scheduler panicked", "store", r.cfg.Store, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	return crashed(p)
}

// step runs the queued jobs, commits their writes, and then sends the Core's calls.
func (r *Runner[C, E]) step(ctx context.Context, core C, f *framework[C, E]) (err error) {
	jobs := append(r.take(), job[C]{func(core C, now time.Time) error { core.Tick(now); return nil }, func(error) {}})
	results := make([]error, len(jobs))
	defer func() {
		if p := recover(); p != nil {
			err = r.logPanic(p)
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
	writes, calls, events := core.TakeOutput()
	if err := r.store(ctx, f.term, writes); err != nil {
		return err
	}
	if len(events) > 0 {
		r.cfg.Publish(events)
	}
	f.outbox.put(calls)
	r.recordProblems(core.Problems())
	if d, ok := any(core).(degradable); ok {
		r.updateHealth(func(h *Health) { h.Degraded = d.Degraded() })
	}
	if c, ok := any(core).(recoverable); ok {
		r.updateHealth(func(h *Health) { h.OpenDifferences = c.OpenDifferences() })
	}
	return nil
}
