package testbed

import (
	"context"
	"fmt"
	"time"
)

// Timeout is how long to wait for an expected event. It is long because the machine may be busy. Detecting slowness is
// the job of the benchmarks, not of the tests.
const Timeout = 60 * time.Second

// pollInterval depends on how long a poll took. Cheap polls stay frequent, so that they see brief states. Costly ones,
// such as CLI commands, become less frequent during a long wait. The pause is limited, so that one slow poll does not
// use up the timeout.
func pollInterval(took, waited time.Duration) time.Duration {
	return max(5*time.Millisecond, min(3*took, 5*time.Second), min(waited/10, 20*took, time.Second))
}

// Await polls the function ok until it returns true. Polling is the only way to observe the state of another process.
// Await sleeps between polls to leave CPU time for that process.
func Await(ctx context.Context, what string, ok func() bool) error {
	return AwaitFor(ctx, Timeout, what, ok)
}

// AwaitFor is like Await with a custom timeout, for operations that are slow by design.
func AwaitFor(ctx context.Context, most time.Duration, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("timed out after %v waiting for %s", most, what))
	defer cancel()
	for start := time.Now(); ; {
		begin := time.Now()
		if ok() {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval(time.Since(begin), time.Since(start))):
		}
	}
}

// Pause sleeps for d or until ctx is done. Use it when the duration itself matters, such as for an idle period. To wait
// for an event, use Await.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
