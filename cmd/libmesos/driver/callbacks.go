package driver

import (
	"context"
	"sync"
)

// Callbacks is an ordered queue of calls to Java. A single JVM thread consumes it with Next, one call at a time. Once
// closed, it cannot be reopened.
type Callbacks struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting []*call
	current *call // the callback that the thread is running
	entered bool
	ended   bool          // no more callbacks are accepted
	done    chan struct{} // closed when the thread has run the last callback
}

// call is a queued callback and its result.
type call struct {
	block []byte
	done  chan struct{} // closed when the callback has returned or was dropped
	ok    bool          // the callback returned without an exception; valid once done is closed
}

func newCallbacks() *Callbacks {
	c := &Callbacks{done: make(chan struct{})}
	c.changed.L = &c.mu
	return c
}

// Enter reports whether the caller should start the thread that runs the callbacks. Only the first call returns true.
func (c *Callbacks) Enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := !c.entered
	c.entered = true
	return first
}

// Next marks the previous callback as complete and waits for the next one. threw reports whether the previous callback
// threw an exception. Next returns nil when the queue is closed and empty.
func (c *Callbacks) Next(threw bool) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		c.current.ok = !threw
		close(c.current.done)
		c.current = nil
	}
	for len(c.waiting) == 0 && !c.ended {
		c.changed.Wait()
	}
	if len(c.waiting) == 0 {
		close(c.done)
		return nil
	}
	c.current = c.waiting[0]
	c.waiting = c.waiting[1:]
	return c.current.block
}

// enqueue adds a callback to the queue. If the queue is closed, the callback is dropped.
func (c *Callbacks) enqueue(cb *callback) *call {
	c.mu.Lock()
	defer c.mu.Unlock()
	made := &call{block: cb.block(), done: make(chan struct{})}
	if c.ended {
		close(made.done)
		return made
	}
	c.waiting = append(c.waiting, made)
	c.changed.Signal()
	return made
}

// wait blocks until the callback has run, and reports whether it returned without an exception.
func (c *call) wait(ctx context.Context) bool {
	select {
	case <-c.done:
		return c.ok
	case <-ctx.Done():
		return false
	}
}

// close drops all pending callbacks and stops accepting new ones. If last is not nil, it runs as the final callback.
func (c *Callbacks) close(last *callback) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	c.ended = true
	for _, w := range c.waiting {
		close(w.done)
	}
	c.waiting = nil
	if last != nil {
		c.waiting = []*call{{block: last.block(), done: make(chan struct{})}}
	}
	c.changed.Signal()
}
