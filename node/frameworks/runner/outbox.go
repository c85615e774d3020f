package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// outbox holds the calls of a Core until they are made, in order.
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

// headStart is how long the next call waits for one that an agent has to answer. The leader, which is this node,
// has taken that one by then; the agent may be far, silent, or busy deleting a volume.
const headStart = 100 * time.Millisecond

// deliver makes the calls until ctx ends.
func (o *outbox) deliver(ctx context.Context, call func(context.Context, *scheduler.Call)) {
	var unanswered, launching sync.WaitGroup // calls that the others do not wait for, without tasks and with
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
			calls[n] = nil // thousands may wait, with all that their tasks are told
			if c.GetKill() != nil || c.GetReconcile() != nil {
				launching.Wait() // or the leader might not know their tasks yet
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

// converts says whether an operation changes its agent's resources, so that its call is answered when the agent has it.
func converts(op *mesos.Offer_Operation) bool { return !launches(op) }

func launches(op *mesos.Offer_Operation) bool {
	return op.GetLaunch() != nil || op.GetLaunchGroup() != nil
}
