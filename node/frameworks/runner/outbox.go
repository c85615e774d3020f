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

// headStart is how long the outbox waits for the response to a call that involves an agent, before it sends the next
// call anyway. The leader runs on this node, so it has received the call by then and the order is preserved. The
// response can take much longer if the agent is distant, unresponsive, or busy deleting a volume.
const headStart = 100 * time.Millisecond

// deliver sends the calls until ctx is cancelled.
func (o *outbox) deliver(ctx context.Context, call func(context.Context, *scheduler.Call)) {
	// Two wait groups track the calls in flight: launching for calls that launch tasks, and unanswered for all others.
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
				// Wait for pending launches first. Otherwise the leader might not yet know the tasks that this call
				// kills or reconciles.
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

// converts reports whether an operation changes the resources of an agent. The leader responds to a call with such an
// operation only after the agent has responded.
func converts(op *mesos.Offer_Operation) bool { return !launches(op) }

func launches(op *mesos.Offer_Operation) bool {
	return op.GetLaunch() != nil || op.GetLaunchGroup() != nil
}
