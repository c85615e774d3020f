package p2p

import (
	"context"
	"time"
)

// poke wakes the goroutine that waits on c, without blocking. The signal stays pending if nothing is waiting yet.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep waits for the duration d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
