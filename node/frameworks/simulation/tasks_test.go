package simulation

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"muster/node/frameworks/storage/transfer"
)

// A taskRunner implements transfer.Runtime for one term. Each task is a coroutine. Only one runs at a time, until it
// blocks, and the oldest one that can continue is next. Tasks never run during another event.
type taskRunner struct {
	w      *world
	random *rand.Rand
	ctx    context.Context // canceled when the term ends
	cancel context.CancelFunc

	tasks     []*workerTask // oldest first
	current   *workerTask
	scheduled bool // an event will call runReady
	readings  int  // of the wall clock
}

type workerTask struct {
	resume  func() (_ struct{}, blocked bool)
	suspend func(struct{}) bool
	isReady func() bool // reports whether the task can continue; not called again once it has
}

func newTaskRunner(w *world) *taskRunner {
	r := &taskRunner{w: w, random: rand.New(rand.NewPCG(w.scenario.seed, w.term))}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

func (r *taskRunner) Now() time.Time       { return r.w.now }
func (r *taskRunner) Random(n int64) int64 { return r.random.Int64N(n) }
func (r *taskRunner) NewTicket() string    { return fmt.Sprint("ticket", r.w.nextSerial()) }

// WallClock never returns a time twice, like a real clock. Copies with the same time count as being of one instant.
func (r *taskRunner) WallClock() time.Time {
	r.readings++
	return r.w.wallClock().Add(time.Duration(r.readings))
}

func (r *taskRunner) Go(task func()) {
	t := &workerTask{isReady: func() bool { return true }}
	t.resume, _ = iter.Pull(func(suspend func(struct{}) bool) { // stop lets each task run to its end
		defer addStackToPanic()
		t.suspend = suspend
		task()
	})
	r.tasks = append(r.tasks, t)
	r.wake()
}

// addStackToPanic preserves the stack of a coroutine, which iter.Pull does not pass on.
func addStackToPanic() {
	switch p := recover().(type) {
	case nil:
	case *violation:
		panic(p)
	default:
		panic(fmt.Sprintf("%v\n%s", p, debug.Stack()))
	}
}

func (r *taskRunner) WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	r.after(timeout, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() { cancel(nil) }
}

func (r *taskRunner) Wait(ctx context.Context, timeout time.Duration, signals ...transfer.Signal) (transfer.Signal, error) {
	expired := timeout <= 0
	if !expired && timeout != transfer.Forever {
		r.after(timeout, func() { expired = true })
	}

	var received transfer.Signal
	err := r.block(ctx, func() bool {
		for _, s := range signals {
			select {
			case <-s:
				received = s
				return true
			default:
			}
		}
		return expired
	})
	return received, err
}

// block suspends the current task until isReady returns true. It fails if ctx is done first.
func (r *taskRunner) block(ctx context.Context, isReady func() bool) (err error) {
	t := r.current
	t.isReady = func() bool {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return err != nil || isReady()
	}
	if !t.isReady() {
		t.suspend(struct{}{})
	}
	return err
}

// after schedules an event that may unblock tasks.
func (r *taskRunner) after(d time.Duration, do func()) {
	r.w.after(d, func() {
		do()
		r.runReady()
	})
}

// wake must follow any other change that may unblock a task.
func (r *taskRunner) wake() {
	if r.current == nil && !r.scheduled {
		r.scheduled = true
		r.after(0, func() { r.scheduled = false })
	}
}

// runReady resumes tasks until all are blocked.
func (r *taskRunner) runReady() {
	for range maxEvents {
		at := slices.IndexFunc(r.tasks, func(t *workerTask) bool { return t.isReady() })
		if at < 0 {
			return
		}
		r.resume(at)
	}
	r.w.fail("busy-loop", "the tasks of the volume worker keep waking each other")
}

func (r *taskRunner) resume(at int) {
	blocked := false
	defer func() { // also after a panic
		r.current = nil
		if !blocked {
			r.tasks = slices.Delete(r.tasks, at, at+1)
		}
	}()
	r.current = r.tasks[at]
	_, blocked = r.current.resume()
}

// stop ends the term. It returns the number of tasks that have ignored that.
func (r *taskRunner) stop() (leaked int) {
	r.cancel()
	r.runReady()
	return len(r.tasks)
}

// workerTerm implements transfer.Term.
type workerTerm struct{ tasks *taskRunner }

func (t workerTerm) Ended() bool { return t.tasks.ctx.Err() != nil }

func (t workerTerm) Go(task func(context.Context)) {
	if !t.Ended() {
		t.tasks.Go(func() { task(t.tasks.ctx) })
	}
}
