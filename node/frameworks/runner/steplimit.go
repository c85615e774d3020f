package runner

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

// Each step costs a Tick and a Raft commit, however few events it has. After a burst, the steps without a request are
// therefore spaced, and handle more events each.
const (
	stepInterval = 50 * time.Millisecond
	stepBurst    = 100
)

// batching is implemented by a Core whose events may wait for stepInterval while BatchesEvents is true.
type batching interface{ BatchesEvents() bool }

// stepLimit spaces the steps of a busy Core.
type stepLimit struct {
	limiter   *rate.Limiter
	requested chan struct{} // a caller of Do is waiting
}

func newStepLimit() stepLimit {
	return stepLimit{rate.NewLimiter(rate.Every(stepInterval), stepBurst), make(chan struct{}, 1)}
}

// wait returns when the next step may begin.
func (l stepLimit) wait(ctx context.Context) {
	select {
	case <-l.requested:
		return
	default:
	}

	turn := l.limiter.Reserve()
	delay := turn.Delay()
	if delay == 0 {
		return
	}
	select {
	case <-time.After(delay):
	case <-l.requested:
		turn.Cancel()
	case <-ctx.Done():
	}
}
