package link

import (
	"context"
	"errors"
	"sync"

	"muster/isolate/lib/backoff"
	"muster/offers/protocol"
)

// ErrSlowPeer means that the other side could not keep up, and its link has been closed.
var ErrSlowPeer = errors.New("send queue is full because the peer is too slow")

// ErrClosed means that the link is closed.
var ErrClosed = errors.New("link is closed")

// ErrFull means that a message between a framework and an executor was dropped because too many are queued. Delivery of
// these messages is best-effort, so the link stays open.
var ErrFull = errors.New("too many framework and executor messages are queued")

// maxMessages limits the bytes of framework and executor messages that are queued on one link. Their senders are not
// rate limited, and each message can be megabytes in size.
const maxMessages = 64 << 20

// queue is a bounded FIFO queue with a single consumer. Pushing never blocks, but popping blocks while the queue is
// empty. Memory is allocated on demand, because the leader has one queue per agent.
type queue[T any] struct {
	bound int
	wake  chan struct{} // signaled when there may be something new for the consumer

	mu    sync.Mutex
	items []T
	head  int    // index of the next item to consume
	bytes int    // size of the queued framework and executor messages
	pacer *Pacer // delays the consumer's wake-ups; may be nil
	ended error  // why the queue was closed; nil while it is open
}

func newQueue[T any](bound int) *queue[T] {
	return &queue[T]{bound: bound, wake: make(chan struct{}, 1)}
}

// push appends v. If the queue is full, push closes it and returns ErrSlowPeer. Later calls return ErrClosed.
func (q *queue[T]) push(v T) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended != nil {
		return ErrClosed
	}
	if len(q.items)-q.head >= q.bound {
		q.closeLocked(ErrSlowPeer)
		return ErrSlowPeer
	}
	if n := messageSize(v); n > 0 {
		if q.bytes+n > maxMessages {
			return ErrFull
		}
		q.bytes += n
	}
	q.items = append(q.items, v)
	switch {
	case q.pacer == nil:
		q.signal()
	case len(q.items)-q.head == 1: // otherwise the consumer is running, or its wake-up is scheduled
		q.pacer.wake(q.wake)
	}
	return nil
}

// setPacer makes p schedule the wake-ups of a consumer that always empties the queue. p may be nil.
func (q *queue[T]) setPacer(p *Pacer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pacer = p
}

// messageSize returns the payload size of v if it is a message between a framework and an executor, and 0 otherwise.
func messageSize(v any) int {
	switch m := v.(type) {
	case *protocol.MasterToAgent:
		return len(m.GetFrameworkMessage().GetData())
	case *protocol.AgentToMaster:
		return len(m.GetExecutorMessage().GetData())
	case *protocol.MasterToGateway:
		return len(m.GetEvent().GetEvent().GetMessage().GetData())
	}
	return 0
}

// close closes the queue. The consumer receives the remaining items and then ErrClosed.
func (q *queue[T]) close() { q.fail(ErrClosed) }

// fail closes the queue with an error. After the remaining items, the consumer receives that error instead of
// ErrClosed.
func (q *queue[T]) fail(why error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closeLocked(why)
}

func (q *queue[T]) closeLocked(why error) {
	if q.ended == nil {
		q.ended = why
		q.signal()
	}
}

func (q *queue[T]) signal() { backoff.Wake(q.wake) }

// tryPop returns the next item, if there is one, without blocking. more reports whether another item follows. After the
// last item it returns the error that the queue was closed with.
func (q *queue[T]) tryPop() (v T, ok, more bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.head == len(q.items) {
		return v, false, false, q.ended
	}
	var zero T
	v, q.items[q.head] = q.items[q.head], zero
	q.head++
	q.bytes -= messageSize(v)
	switch {
	case q.head == len(q.items):
		q.items, q.head = nil, 0
	case q.head >= 1024 && q.head >= len(q.items)/2:
		q.items, q.head = append([]T(nil), q.items[q.head:]...), 0
	}
	return v, true, q.head < len(q.items), nil
}

// pop waits for the next item. It returns the context's cause if ctx is canceled, and after the last item it returns
// the error that the queue was closed with.
func (q *queue[T]) pop(ctx context.Context) (T, error) {
	for {
		v, ok, _, err := q.tryPop()
		if ok || err != nil {
			return v, err
		}
		select {
		case <-q.wake:
		case <-ctx.Done():
			return v, context.Cause(ctx)
		}
	}
}
