package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// framework is a test scheduler. It holds one stream, records all events and acknowledges updates.
type framework struct {
	t       *testing.T
	session *client.Session
	cancel  context.CancelFunc
	ended   chan struct{} // closed when the stream has closed

	mu              sync.Mutex
	subscribed      int
	offers          map[string]*mesos.Offer
	rescinded       int
	states          map[string][]mesos.TaskState // states by task, in order of arrival
	last            map[string]*mesos.TaskStatus
	terminalUpdates map[string]map[string]bool // UUIDs of terminal updates, by task
	failures        int
	failed          *scheduler.Event_Failure // latest FAILURE event
	messages        []string                 // messages from executors
	inverse         *mesos.InverseOffer      // latest inverse offer
}

// subscribe connects a new framework to the daemon. The optional function mend can modify the FrameworkInfo first.
func subscribe(t *testing.T, d *daemon, format client.Format, mend func(*mesos.FrameworkInfo)) *framework {
	t.Helper()
	info := &mesos.FrameworkInfo{
		User: proto.String("root"), Name: proto.String(t.Name()), FailoverTimeout: proto.Float64(600), Roles: []string{"*"},
		Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}, {Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()},
		},
	}
	if mend != nil {
		mend(info)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s, err := d.at(d.API(), format).Subscribe(ctx, &scheduler.Call_Subscribe{FrameworkInfo: info})
	if err != nil {
		cancel()
		t.Fatalf("subscribe at %s: %v", d.Name, err)
	}
	f := &framework{
		t: t, session: s, cancel: cancel, ended: make(chan struct{}),
		offers: map[string]*mesos.Offer{}, states: map[string][]mesos.TaskState{}, last: map[string]*mesos.TaskStatus{},
		terminalUpdates: map[string]map[string]bool{},
	}
	go f.listen(ctx)
	t.Cleanup(f.teardown)
	await(t, "SUBSCRIBED", func() bool { return f.count(func() int { return f.subscribed }) == 1 })
	return f
}

func (f *framework) listen(ctx context.Context) {
	defer close(f.ended)
	for {
		e, err := f.session.Next()
		if err != nil {
			if ctx.Err() == nil && !errors.Is(err, client.ErrClosed) {
				f.t.Logf("the framework's event stream closed unexpectedly: %v", err)
			}
			return
		}
		f.note(e)
		if s := e.GetUpdateOperationStatus().GetStatus(); s.GetUuid() != nil {
			_ = f.session.Call(ctx, &scheduler.Call{ // unacknowledged updates are resent
				Type: scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(),
				AcknowledgeOperationStatus: &scheduler.Call_AcknowledgeOperationStatus{
					AgentId: s.GetAgentId(), Uuid: s.GetUuid().GetValue(), OperationId: s.GetOperationId(),
				},
			})
		}
		if status := e.GetUpdate().GetStatus(); len(status.GetUuid()) > 0 {
			if err := f.session.Acknowledge(ctx, status); err != nil && ctx.Err() == nil {
				f.t.Logf("acknowledge %s: %v", status.GetTaskId().GetValue(), err) // the update is resent
			}
		}
	}
}

func (f *framework) note(e *scheduler.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.subscribed++
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			f.offers[o.GetId().GetValue()] = o
		}
	case scheduler.Event_INVERSE_OFFERS:
		f.inverse = e.GetInverseOffers().GetInverseOffers()[0]
	case scheduler.Event_RESCIND:
		f.rescinded++
		delete(f.offers, e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_UPDATE:
		s := e.GetUpdate().GetStatus()
		id := s.GetTaskId().GetValue()
		f.states[id] = append(f.states[id], s.GetState())
		f.last[id] = s
		if s.GetState().Terminal() {
			if f.terminalUpdates[id] == nil {
				f.terminalUpdates[id] = map[string]bool{}
			}
			f.terminalUpdates[id][string(s.GetUuid())] = true
		}
	case scheduler.Event_FAILURE:
		f.failures++
		f.failed = e.GetFailure()
	case scheduler.Event_MESSAGE:
		f.messages = append(f.messages, string(e.GetMessage().GetData()))
	}
}

func (f *framework) count(read func() int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return read()
}

// teardown removes the framework and kills its tasks.
func (f *framework) teardown() {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := f.session.Teardown(ctx); err != nil {
		f.t.Logf("teardown: %v", err)
	}
	f.cancel()
	_ = f.session.Close()
	<-f.ended
}

// offer waits for an offer and removes it from the list of outstanding offers. If host is not empty, the offer must
// come from that host.
func (f *framework) offer(host string) *mesos.Offer {
	f.t.Helper()
	return f.offerWith(host, 1) // skip small leftover offers, because tests launch several tasks
}

func (f *framework) offerWith(host string, cpus float64) *mesos.Offer {
	f.t.Helper()
	var found *mesos.Offer
	await(f.t, "an offer of "+host, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		for id, o := range f.offers {
			if (host == "" || o.GetHostname() == host) && scalar(o, "cpus") >= cpus {
				found = o
				delete(f.offers, id)
				return true
			}
		}
		return false
	})
	return found
}

// task returns a shell task that needs so few resources that many such tasks fit into one offer.
func task(o *mesos.Offer, id, command string) *mesos.TaskInfo {
	scalar := func(name string, v float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v},
			AllocationInfo: o.GetAllocationInfo()}
	}
	return &mesos.TaskInfo{
		Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.GetAgentId(),
		Resources: []*mesos.Resource{scalar("cpus", 0.05), scalar("mem", 32)},
		Command:   &mesos.CommandInfo{Value: &command},
	}
}

// launch starts n tasks that run the command on the given host, and returns their IDs.
func (f *framework) launch(host, prefix string, n int, command string) []string {
	f.t.Helper()
	o := f.offer(host)
	var ids []string
	var infos []*mesos.TaskInfo
	for i := range n {
		id := fmt.Sprintf("%s-%d", prefix, i)
		ids = append(ids, id)
		infos = append(infos, task(o, id, command))
	}
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := f.session.Accept(ctx, 0, []*mesos.OfferID{o.GetId()}, client.Launch(infos...)); err != nil {
		f.t.Fatalf("accept: %v", err)
	}
	return ids
}

// in waits until the latest update of every task has the given state.
func (f *framework) in(state mesos.TaskState, ids ...string) {
	f.t.Helper()
	await(f.t, fmt.Sprintf("%d tasks in %v", len(ids), state), func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, id := range ids {
			if s := f.states[id]; len(s) == 0 || s[len(s)-1] != state {
				return false
			}
		}
		return true
	})
}

// end waits until every task has reached any terminal state.
func (f *framework) end(ids ...string) {
	f.t.Helper()
	var missing []string
	defer func() {
		if f.t.Failed() || len(missing) > 0 {
			f.t.Logf("tasks without a terminal status: %v", missing)
		}
	}()
	await(f.t, "a terminal status of every task", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		missing = missing[:0]
		for _, id := range ids {
			if s := f.states[id]; len(s) == 0 || !s[len(s)-1].Terminal() {
				missing = append(missing, fmt.Sprint(id, s))
			}
		}
		return len(missing) == 0
	})
}

func (f *framework) status(id string) *mesos.TaskStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last[id]
}
