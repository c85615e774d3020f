package runner

import (
	"context"
	"sync"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// ackQueue holds the status updates that are ready to be acknowledged. It needs no limit, because an agent sends a
// task's next update only after the acknowledgement.
type ackQueue struct {
	wake chan struct{}

	mu       sync.Mutex
	statuses []*mesos.TaskStatus
}

// put queues those of the events that need an acknowledgement.
func (q *ackQueue) put(events []*scheduler.Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range events {
		if s := e.GetUpdate().GetStatus(); len(s.GetUuid()) > 0 {
			q.statuses = append(q.statuses, s)
		}
	}
	if len(q.statuses) > 0 {
		backoff.Wake(q.wake)
	}
}

// deliver passes the queued updates to send until ctx is canceled.
func (q *ackQueue) deliver(ctx context.Context, send func(context.Context, []*mesos.TaskStatus)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
		q.mu.Lock()
		statuses := q.statuses
		q.statuses = nil
		q.mu.Unlock()
		send(ctx, statuses)
	}
}
