package network

import (
	"context"
	"runtime"
	"time"
)

// updateSlots limits how many updates the leader computes concurrently. One change can wake thousands of senders. Go's
// scheduler has no priorities, so Raft's heartbeats would otherwise wait for a CPU behind all of them.
//
// Each field is a semaphore with its own queue.
type updateSlots struct {
	priority chan struct{} // responses to requests, for which a connection may be waiting
	whole    chan struct{} // changes of whole maps, such as those of the ingress nodes
	ordinary chan struct{}

	transfers chan struct{} // large updates of whole maps, until they are written
}

const (
	minTransferEntries = 2000 // smaller updates need no transfer slot
	maxTransfers       = 128
	transferTimeout    = 10 * time.Second // how long a slow follower can delay the others
)

// tryTransfer takes a slot for sending a whole map, which needs megabytes of memory. It returns nil if none is free.
func (s updateSlots) tryTransfer() (release func()) {
	select {
	case s.transfers <- struct{}{}:
	default:
		return nil
	}
	timeout := time.AfterFunc(transferTimeout, func() { <-s.transfers })
	return func() {
		if timeout.Stop() {
			<-s.transfers
		}
	}
}

func newUpdateSlots() updateSlots {
	n := max(1, runtime.NumCPU()/4)
	return updateSlots{make(chan struct{}, n), make(chan struct{}, n), make(chan struct{}, n), make(chan struct{}, maxTransfers)}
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
