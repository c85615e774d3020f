package client

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
)

// acks sends a session's status acknowledgements concurrently in the background, and retries them while there is no
// leader.
//
// The order of acknowledgements does not matter. An agent sends only one unacknowledged status per task, so the queue
// never holds two different statuses of one task.
type acks struct {
	session *Session
	queue   chan *mesos.TaskStatus // a nil element stops the goroutine that receives it
	flushed chan struct{}          // closed when all goroutines have exited
	log     *slog.Logger
	over    <-chan struct{} // closed when the session ends
	cancel  context.CancelFunc
	running sync.WaitGroup
}

const (
	maxAcks    = 1024 // queue size; event handling blocks when it is full
	ackWorkers = 8
)

func newAcks(ctx context.Context, s *Session, log *slog.Logger) *acks {
	ctx, cancel := context.WithCancel(ctx)
	a := &acks{session: s, queue: make(chan *mesos.TaskStatus, maxAcks), flushed: make(chan struct{}), log: log, over: ctx.Done(), cancel: cancel}
	for range ackWorkers {
		a.running.Go(func() { a.run(ctx) })
	}
	go func() {
		a.running.Wait()
		close(a.flushed)
	}()
	return a
}

// add queues an acknowledgement, and blocks only if the queue is full. If the session has ended, the acknowledgement is
// dropped, and the agent resends the status to the next session.
func (a *acks) add(ctx context.Context, status *mesos.TaskStatus) error {
	select {
	case a.queue <- status:
	case <-a.over:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// flush waits until all queued acknowledgements have been sent or ctx is canceled.
func (a *acks) flush(ctx context.Context) {
	for range ackWorkers {
		if a.add(ctx, nil) != nil {
			return
		}
	}
	select {
	case <-a.flushed:
	case <-ctx.Done():
	}
}

func (a *acks) run(ctx context.Context) {
	for {
		select {
		case <-a.over:
			return
		case status := <-a.queue:
			if status == nil {
				return
			}
			a.send(ctx, status)
		}
	}
}

func (a *acks) send(ctx context.Context, status *mesos.TaskStatus) {
	retry := backoff.Backoff{Min: firstBackoff, Max: lastBackoff}
	for {
		err := a.session.acknowledge(ctx, status)
		if err == nil || ctx.Err() != nil {
			return
		}
		if !Temporary(err) {
			a.log.Warn("failed to acknowledge status update", "task_id", status.GetTaskId().GetValue(), "err", err)
			return
		}
		select {
		case <-a.over:
		case <-time.After(retry.Next()):
		}
	}
}

// close stops the goroutines and drops the unsent acknowledgements.
func (a *acks) close() {
	a.cancel()
	<-a.flushed
}
