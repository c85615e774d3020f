package runner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

const (
	// A call in flight takes one permit, and one more per permitSize bytes. The gateway rejects calls beyond 256 permits.
	maxPermits, permitSize = 224, 256 << 10

	// maxFrameworkDelay is how long a call for the whole framework waits for the responses to earlier calls. A REVIVE,
	// for example, should find the resources that an ACCEPT has left unused.
	maxFrameworkDelay = 100 * time.Millisecond

	frameworkLane = "" // the lane of the calls that are not for one agent
)

// outbox sends a Core's calls. Each agent has a lane, whose calls are sent one at a time and in order. Lanes do not wait
// for each other. A call is sent when it is the first of its lane, has been admitted, and gets its permits.
type outbox struct {
	wake chan struct{}

	mu            sync.Mutex
	lanes         map[string][]*pendingCall // the unanswered calls; in each lane, the admitted ones come first
	ready         []*pendingCall            // calls that only wait for permits
	permits       int                       // in use
	window        launchWindow
	tasks, offers map[string]bool // the IDs in unanswered ACCEPT calls
	nextFramework *pendingCall    // becomes the next call in frameworkLane
	queued        int             // number of the latest call
	revived       int             // number of the latest REVIVE that was sent
}

// pendingCall is a call in the outbox.
type pendingCall struct {
	call     *scheduler.Call // nil once it is answered
	number   int
	lane     string
	permits  int
	tasks    []string // IDs of the tasks that it launches
	admitted bool

	follower *pendingCall // the next call in frameworkLane; nil in that lane
	awaited  int          // number of unanswered calls whose follower this is
}

func newOutbox() *outbox {
	return &outbox{
		wake: make(chan struct{}, 1), lanes: map[string][]*pendingCall{}, window: newLaunchWindow(),
		tasks: map[string]bool{}, offers: map[string]bool{}, nextFramework: &pendingCall{},
	}
}

// update runs f with the lock held, and then wakes deliver.
func (o *outbox) update(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
	backoff.Wake(o.wake)
}

// put queues calls. The outbox may modify them.
func (o *outbox) put(calls []*scheduler.Call) {
	for _, c := range calls {
		o.update(func() { o.enqueue(c) })
	}
}

func (o *outbox) enqueue(c *scheduler.Call) {
	var tasks []*mesos.TaskInfo
	for _, op := range c.GetAccept().GetOperations() {
		tasks = append(tasks, op.Launched()...)
	}
	p, lane := &pendingCall{}, laneOf(c, tasks)
	if lane == frameworkLane {
		p, o.nextFramework = o.nextFramework, p
	} else {
		p.follower = o.nextFramework
		p.follower.awaited++
	}
	o.queued++
	p.call, p.number, p.lane, p.permits = c, o.queued, lane, min(1+proto.Size(c)/permitSize, maxPermits)
	// Schedulers place restarts first, so a restart that shares an offer with a rollout does not wait for its turn.
	workload := ""
	if len(tasks) > 0 {
		workload = tasks[0].GetName()
	}
	for _, t := range tasks {
		id := t.GetTaskId().GetValue()
		p.tasks = append(p.tasks, id)
		o.tasks[id] = true
	}
	for _, id := range c.GetAccept().GetOfferIds() {
		o.offers[id.GetValue()] = true
	}
	earlier := o.lanes[lane]
	o.lanes[lane] = append(earlier, p)
	blocked := len(earlier) > 0 && !earlier[len(earlier)-1].admitted
	switch {
	case lane == frameworkLane && (blocked || p.awaited > 0):
		time.AfterFunc(maxFrameworkDelay, func() { o.update(func() { o.admit(p) }) })
	case blocked || c.Accept != nil:
		o.window.enqueue(workload, p)
	default:
		o.admit(p)
	}
}

// laneOf returns the lane of a call that launches the given tasks. An ACCEPT without tasks has a lane of its own: no
// other call can use its resources, and destroying a volume may take long.
func laneOf(c *scheduler.Call, tasks []*mesos.TaskInfo) string {
	if len(tasks) > 0 {
		return tasks[0].GetAgentId().GetValue()
	}
	if offers := c.GetAccept().GetOfferIds(); len(offers) > 0 {
		return "offer " + offers[0].GetValue()
	}
	return cmp.Or(c.GetKill().GetAgentId(), c.GetShutdown().GetAgentId(), c.GetMessage().GetAgentId()).GetValue()
}

// admit allows a call and those before it in its lane to be sent. It returns the newly admitted calls.
func (o *outbox) admit(last *pendingCall) (admitted []*pendingCall) {
	if last.admitted {
		return nil
	}
	lane := o.lanes[last.lane]
	if !lane[0].admitted {
		o.ready = append(o.ready, lane[0])
	}
	for _, p := range slices.Backward(lane) {
		if p.admitted {
			break
		}
		if p.number <= last.number {
			p.admitted, admitted = true, append(admitted, p)
		}
	}
	return admitted
}

// confirm records a status update. The leader reports TASK_STAGING without having heard from the agent.
func (o *outbox) confirm(status *mesos.TaskStatus) {
	task := status.GetTaskId().GetValue()
	o.mu.Lock()
	isCharged := o.window.charges[task] != nil
	o.mu.Unlock()
	if isCharged && status.GetState() != mesos.TaskState_TASK_STAGING {
		o.update(func() { o.window.confirm(time.Now(), task) })
	}
}

// deliver sends the calls until ctx is cancelled.
func (o *outbox) deliver(ctx context.Context, send func(context.Context, *scheduler.Call)) {
	var sending sync.WaitGroup
	defer sending.Wait()
	for ctx.Err() == nil {
		o.mu.Lock()
		var expiry <-chan time.Time
		if next := o.window.advance(time.Now(), o.lacksPermits, o.admit); !next.IsZero() {
			expiry = time.After(time.Until(next))
		}
		for len(o.ready) > 0 && o.permits+o.ready[0].permits <= maxPermits {
			p := o.ready[0]
			o.ready, o.permits = o.ready[1:], o.permits+p.permits
			needed := o.adjustForOvertaking(p)
			sending.Go(func() {
				if needed {
					send(ctx, p.call)
				}
				o.update(func() { o.finish(p) })
			})
		}
		o.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-o.wake:
		case <-expiry:
		}
	}
}

func (o *outbox) lacksPermits() bool { return o.permits+len(o.ready) >= maxPermits }

// adjustForOvertaking edits a call so that it is harmless for frameworkLane to overtake an ACCEPT. It reports whether
// anything is left to send.
func (o *outbox) adjustForOvertaking(p *pendingCall) bool {
	switch c := p.call; {
	case len(c.GetReconcile().GetTasks()) > 0:
		// The leader would report these tasks as gone, and then launch them. The driver polls them again later.
		c.Reconcile.Tasks = slices.DeleteFunc(c.Reconcile.Tasks, func(t *scheduler.Call_Reconcile_Task) bool {
			return o.tasks[t.GetTaskId().GetValue()]
		})
		return len(c.Reconcile.Tasks) > 0
	case c.Decline != nil:
		c.Decline.OfferIds = slices.DeleteFunc(c.Decline.OfferIds, func(id *mesos.OfferID) bool {
			return o.offers[id.GetValue()]
		})
		return len(c.Decline.OfferIds)+len(c.Decline.Exchange) > 0
	case c.Revive != nil:
		o.revived = p.number
	case c.Accept != nil && p.number < o.revived:
		c.Accept.Filters = &mesos.Filters{RefuseSeconds: new(0.0)} // the REVIVE would have cleared the filter
	}
	return true
}

// finish removes an answered call, and lets the calls that waited for it proceed.
func (o *outbox) finish(p *pendingCall) {
	for _, id := range p.tasks {
		delete(o.tasks, id)
	}
	for _, id := range p.call.GetAccept().GetOfferIds() {
		delete(o.offers, id.GetValue())
	}
	if len(p.tasks) == 0 {
		o.window.confirm(time.Now(), p.confirmation())
	}
	p.call, o.permits = nil, o.permits-p.permits
	rest := o.lanes[p.lane][1:]
	o.lanes[p.lane] = rest
	if len(rest) == 0 {
		delete(o.lanes, p.lane)
	} else if rest[0].admitted {
		o.ready = append(o.ready, rest[0])
	}
	if p.follower != nil {
		p.follower.awaited--
	}
	if lane := o.lanes[frameworkLane]; len(lane) > 0 && lane[0].awaited == 0 {
		o.admit(lane[0])
	}
}

// confirmation returns the key by which an ACCEPT is confirmed: its last task, or else its own lane.
func (p *pendingCall) confirmation() string {
	if len(p.tasks) == 0 {
		return p.lane
	}
	return p.tasks[len(p.tasks)-1]
}
