package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/backoff"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// outbox queues a Core's calls and sends them in order, except that consecutive launches are sent concurrently.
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
	backoff.Wake(o.wake)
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

// maxConcurrentLaunches limits the calls in flight that only launch tasks. Each offer needs its own call, and on a busy
// leader, a call spends most of its time waiting for a CPU.
const maxConcurrentLaunches = 64

// launchSlots returns how many launches a call counts as. The gateway rejects calls when too many bytes are in flight.
func launchSlots(c *scheduler.Call) int { return min(1+proto.Size(c)/(256<<10), maxConcurrentLaunches) }

// deliver sends the calls until ctx is cancelled.
func (o *outbox) deliver(ctx context.Context, call func(context.Context, *scheduler.Call)) {
	// Two wait groups track the calls that involve an agent: launching if they launch tasks, and otherwise unanswered.
	var unanswered, launching sync.WaitGroup
	defer unanswered.Wait()
	defer launching.Wait()
	var consecutive sync.WaitGroup // the calls in flight that only launch tasks
	defer consecutive.Wait()
	slots := make(chan struct{}, maxConcurrentLaunches)
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		calls := o.take()
		for n, c := range calls {
			calls[n] = nil // release the call's memory early; thousands of launches may be queued
			operations, group := c.GetAccept().GetOperations(), &unanswered
			if len(operations) > 0 && !slices.ContainsFunc(operations, converts) {
				held := launchSlots(c)
				for range held {
					slots <- struct{}{} // cancellation of ctx frees all slots
				}
				consecutive.Go(func() {
					call(ctx, c)
					for range held {
						<-slots
					}
				})
				continue
			}
			consecutive.Wait()
			if c.GetKill() != nil || c.GetReconcile() != nil {
				// Wait for pending launches first. Otherwise the leader might not yet know the tasks that this call
				// kills or reconciles.
				launching.Wait()
			}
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
