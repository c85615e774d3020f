package matrix

import "sync"

// barrier lets the cells of one cluster share the steps that affect whole machines. A cell that has finished or failed
// leaves, so that the others continue without it.
type barrier struct {
	mu      sync.Mutex
	members int
	step    func() error
	waiting []chan<- error
}

// do waits until all members have called it, runs the step of one of them, and returns its result to all.
func (b *barrier) do(step func() error) error {
	result := make(chan error, 1)
	b.mu.Lock()
	b.step, b.waiting = step, append(b.waiting, result)
	b.unlockAndRunStep()
	return <-result
}

func (b *barrier) leave() {
	b.mu.Lock()
	b.members--
	b.unlockAndRunStep()
}

func (b *barrier) unlockAndRunStep() {
	step, waiting := b.step, b.waiting
	if len(waiting) == 0 || len(waiting) < b.members {
		b.mu.Unlock()
		return
	}
	b.waiting = nil
	b.mu.Unlock()
	err := step()
	for _, result := range waiting {
		result <- err
	}
}
