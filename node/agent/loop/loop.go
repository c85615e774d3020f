package loop

import (
	"context"
	"errors"
	"sync"
	"time"
)

// ErrStopped means that the loop is no longer running.
var ErrStopped = errors.New("agent has stopped")

// inboxSize is the number of queued functions at which Post blocks.
const inboxSize = 1024

// Loop runs functions one at a time on a single goroutine.
type Loop struct {
	inbox chan func()
	done  chan struct{} // closed when Run stops accepting functions
	jobs  sync.WaitGroup
	ctx   context.Context // context for jobs; canceled when Run stops
	stop  context.CancelCauseFunc
}

// New returns a loop. Posted functions are queued until Run is called.
func New() *Loop {
	l := &Loop{inbox: make(chan func(), inboxSize), done: make(chan struct{})}
	l.ctx, l.stop = context.WithCancelCause(context.Background())
	return l
}

// Run calls posted functions until ctx is canceled, and then waits for running jobs.
func (l *Loop) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case f := <-l.inbox:
			f()
		}
	}
	close(l.done)
	l.stop(ErrStopped)
	l.jobs.Wait()
}

// Context returns the context for jobs. It is canceled when Run stops accepting functions.
func (l *Loop) Context() context.Context { return l.ctx }

// Done returns a channel that is closed when Run stops accepting functions.
func (l *Loop) Done() <-chan struct{} { return l.done }

// Post queues f to run on the loop. After the loop has stopped, f is dropped and Post may return false.
func (l *Loop) Post(f func()) bool {
	select {
	case l.inbox <- f:
		return true
	case <-l.done:
		return false
	}
}

// Callback returns a callback for the completion of an asynchronous operation. On success, the callback posts f to the
// loop. On error, it does nothing.
func (l *Loop) Callback(f func()) func(error) {
	return func(err error) {
		if err == nil {
			l.Post(f)
		}
	}
}

// After posts f to the loop after the given delay.
func (l *Loop) After(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { l.Post(f) })
}

// Spawn runs job in a new goroutine. Run waits for it before returning.
func (l *Loop) Spawn(job func()) { l.jobs.Go(job) }

// Query runs a function on the loop and waits for its result. The function must call answer exactly once, either
// immediately or later.
func Query[T any](ctx context.Context, l *Loop, do func(answer func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	answers := make(chan result, 1)
	var none T
	if !l.Post(func() { do(func(value T, err error) { answers <- result{value, err} }) }) {
		return none, ErrStopped
	}
	select {
	case r := <-answers:
		return r.value, r.err
	case <-l.done:
		return none, ErrStopped
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
