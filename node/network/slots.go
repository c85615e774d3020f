package network

import (
	"context"
	"runtime"
)

// updateSlots limits how many updates the leader computes concurrently. One change can wake thousands of senders. Go's
// scheduler has no priorities, so Raft's heartbeats would otherwise wait for a CPU behind all of them.
//
// Each field is a semaphore with its own queue.
type updateSlots struct {
	priority chan struct{} // responses to requests, for which a connection may be waiting
	critical chan struct{} // changes for the voters and the ingress nodes
	ordinary chan struct{}
}

func newUpdateSlots() updateSlots {
	n := max(1, runtime.NumCPU()/4)
	return updateSlots{make(chan struct{}, n), make(chan struct{}, n), make(chan struct{}, n)}
}

// acquire takes a slot of queue. If a request arrives first, it takes a priority slot instead.
func (s updateSlots) acquire(ctx context.Context, queue chan struct{}, requested <-chan struct{}) (release func(), err error) {
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-requested:
			queue, requested = s.priority, nil
		case queue <- struct{}{}:
			return func() { <-queue }, nil
		}
	}
}
