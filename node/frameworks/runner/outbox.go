package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// outbox queues a Core's calls and sends them in order.
type outbox struct {
	mu    sync.Mutex
	calls []*scheduler.Call
	wake  chan struct{}
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

func (o *outbox) put(calls []*scheduler.Call) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.calls = append(o.calls, calls...)
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

func (o *outbox) take() (calls []*scheduler.Call) {
	o.mu.Lock()
	defer o.mu.Unlock()
	calls, o.calls = o.calls, nil
	return calls
}

// headStart is how long the outbox waits for a call whose response depends on an agent, before it sends the next call.
// The leader is this node, so it has received the call by then. The response can take much longer if the agent is
// distant, unresponsive, or busy deleting a volume.
const headStart = 100 * time.Millisecond

// deliver sends the calls until ctx is cancelled.
func (o *outbox) deliver(ctx context.Context, call func(context.Context, *scheduler.Call)) {
	// launching tracks the concurrent calls that launch tasks, and unanswered tracks the other concurrent calls.
	var unanswered, launching sync.WaitGroup
	defer unanswered.Wait()
	defer launching.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		calls := o.take()
		for n, c := range calls {
			calls[n] = nil // release the call's memory early; thousands of launches may be queued
			if c.GetKill() != nil || c.GetReconcile() != nil {
				// Wait for pending launches, or the leader might not yet know the tasks to kill or reconcile.
				launching.Wait()
			}
			operations, group := c.GetAccept().GetOperations(), &unanswered
			if !slices.ContainsFunc(operations, converts) {
				call(ctx, c)
				continue
			}
			if slices.ContainsFunc(operations, launches) {
				group = &launching
			}
			waiting, answered := context.WithTimeout(ctx, headStart)
			group.Go(func() {
				defer answered()
				call(ctx, c)
			})
			<-waiting.Done()
		}
	}
}

// converts reports whether an operation changes its agent's resources. The leader responds to such a call only after
// the agent has responded.
func converts(op *mesos.Offer_Operation) bool { return !launches(op) }

func launches(op *mesos.Offer_Operation) bool {
	return op.GetLaunch() != nil || op.GetLaunchGroup() != nil
}
