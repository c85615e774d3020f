package transfer

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// Forever is the timeout of a Wait that has none.
const Forever time.Duration = math.MaxInt64

// Runtime supplies a Worker with time, concurrency and randomness.
type Runtime interface {
	Clock
	// Go runs task concurrently with its caller.
	Go(task func())
	// Wait receives from one of the signals, and returns it. It returns nil after the timeout, and the cause once ctx is
	// done. A nil signal is never ready.
	Wait(ctx context.Context, timeout time.Duration, signals ...Signal) (Signal, error)
	// Random returns a number in [0, n).
	Random(n int64) int64
	// NewTicket returns a text that no node can guess.
	NewTicket() string
}

// Clock is the time of a Runtime.
type Clock interface {
	// Now is for measuring durations. Setting the clock does not affect the difference of two results.
	Now() time.Time
	// WallClock is for the times that are stored, or compared with stored ones.
	WallClock() time.Time
	// WithTimeout is like context.WithTimeout.
	WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc)
}

// A Signal wakes a task in Runtime.Wait. A closed one stays ready.
type Signal chan struct{}

func newSignal() Signal { return make(Signal, 1) }

// notify makes the signal ready for one Wait, without blocking.
func (s Signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// poll is a Wait that does not block.
func (s Signal) poll() bool {
	select {
	case <-s:
		return true
	default:
		return false
	}
}

func (w *Worker) now() time.Time { return w.cfg.Runtime.Now() }

func (w *Worker) since(t time.Time) time.Duration { return w.now().Sub(t) }

// sleep fails only if ctx is done.
func (w *Worker) sleep(ctx context.Context, d time.Duration) error {
	_, err := w.cfg.Runtime.Wait(ctx, d)
	return err
}

// startTask runs task concurrently, and returns a function that waits for it.
func (w *Worker) startTask(task func()) (join func()) {
	done := newSignal()
	w.cfg.Runtime.Go(func() {
		defer close(done)
		task()
	})
	return func() { w.awaitClosed(done) }
}

func (w *Worker) awaitClosed(done Signal) {
	_, _ = w.cfg.Runtime.Wait(context.Background(), Forever, done) // fails only if the context is canceled
}

// forEach calls f with each number below count, at most limit times concurrently.
func (w *Worker) forEach(count, limit int, f func(n int)) {
	var started atomic.Int64
	var joins []func()
	for range min(count, limit) {
		joins = append(joins, w.startTask(func() {
			for n := int(started.Add(1)); n <= count; n = int(started.Add(1)) {
				f(n - 1)
			}
		}))
	}
	for _, join := range joins {
		join()
	}
}

const (
	minRetryDelay = time.Second
	maxRetryDelay = 15 * time.Second
)

// retryDelay is the mean of the last pause between two attempts, or 0 before the first.
type retryDelay time.Duration

// pauseBeforeRetry doubles the delay, and sleeps for between half and one and a half times as long.
func (w *Worker) pauseBeforeRetry(ctx context.Context, delay *retryDelay) error {
	mean := min(max(minRetryDelay, 2*time.Duration(*delay)), maxRetryDelay)
	*delay = retryDelay(mean)
	return w.sleep(ctx, mean/2+time.Duration(w.cfg.Runtime.Random(int64(mean))))
}
