package fair

import (
	"context"
	"sync"
)

// Semaphore is Slots for goroutines that wait.
type Semaphore struct {
	mu    sync.Mutex
	slots *Slots
}

// NewSemaphore returns one of so many slots.
func NewSemaphore(size int) *Semaphore { return &Semaphore{slots: NewSlots(size)} }

// Acquire waits for a slot of an owner's, or until ctx ends. release gives it back, the second time without effect.
func (s *Semaphore) Acquire(ctx context.Context, of string) (release func(), err error) {
	taken := make(chan struct{})
	release = sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		select {
		case <-taken:
			s.slots.Free(of)
		default: // it has given up before its turn, and will take none
		}
	})
	s.mu.Lock()
	s.slots.Ask(of, func() bool {
		if ctx.Err() != nil {
			return false
		}
		close(taken)
		return true
	})
	s.mu.Unlock()
	select {
	case <-taken:
		return release, nil
	case <-ctx.Done():
		release()
		return nil, context.Cause(ctx)
	}
}
