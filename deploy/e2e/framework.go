package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Framework is a test scheduler. It holds one stream, records all events and acknowledges updates.
type Framework struct {
	T       *testing.T
	Session *client.Session
	Cancel  context.CancelFunc
	Closed  chan struct{} // closed when the stream has closed

	Mu              sync.Mutex // guards the fields below
	Subscribed      int
	Offers          map[string]*mesos.Offer
	Rescinded       int
	States          map[string][]mesos.TaskState // states by task, in order of arrival
	last            map[string]*mesos.TaskStatus
	TerminalUpdates map[string]map[string]bool // UUIDs of terminal updates, by task
	failures        int
	LastFailure     *scheduler.Event_Failure // latest FAILURE event
	messages        []string                 // messages from executors
	InverseOffer    *mesos.InverseOffer      // latest inverse offer
}

// Subscribe connects a new framework to the daemon. The optional function modify can change the FrameworkInfo first.
func Subscribe(t *testing.T, d *Node, format client.Format, modify func(*mesos.FrameworkInfo)) *Framework {
	t.Helper()
	info := &mesos.FrameworkInfo{
		User: new("root"), Name: new(t.Name()), FailoverTimeout: proto.Float64(600), Roles: []string{"*"},
		Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}, {Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()},
		},
	}
	if modify != nil {
		modify(info)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s, err := d.ClientAt(d.API(), format).Subscribe(ctx, &scheduler.Call_Subscribe{FrameworkInfo: info})
	if err != nil {
		cancel()
		t.Fatalf("subscribe at %s: %v", d.Name, err)
	}
	f := &Framework{
		T: t, Session: s, Cancel: cancel, Closed: make(chan struct{}),
		Offers: map[string]*mesos.Offer{}, States: map[string][]mesos.TaskState{}, last: map[string]*mesos.TaskStatus{},
		TerminalUpdates: map[string]map[string]bool{},
	}
	go f.listen(ctx)
	t.Cleanup(f.Teardown)
	Await(t, "SUBSCRIBED", func() bool { return f.Count(func() int { return f.Subscribed }) == 1 })
	return f
}

func (f *Framework) listen(ctx context.Context) {
	defer close(f.Closed)
	for {
		e, err := f.Session.Next()
		if err != nil {
			if ctx.Err() == nil && !errors.Is(err, client.ErrClosed) {
				f.T.Logf("the framework's event stream closed unexpectedly: %v", err)
			}
			return
		}
		f.record(e)
		if s := e.GetUpdateOperationStatus().GetStatus(); s.GetUuid() != nil {
			_ = f.Session.Call(ctx, &scheduler.Call{ // unacknowledged updates are resent
				Type: scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(),
				AcknowledgeOperationStatus: &scheduler.Call_AcknowledgeOperationStatus{
					AgentId: s.GetAgentId(), Uuid: s.GetUuid().GetValue(), OperationId: s.GetOperationId(),
				},
			})
		}
		if status := e.GetUpdate().GetStatus(); len(status.GetUuid()) > 0 {
			if err := f.Session.Acknowledge(ctx, status); err != nil && ctx.Err() == nil {
				f.T.Logf("acknowledge %s: %v", status.GetTaskId().GetValue(), err) // the update is resent
			}
		}
	}
}

func (f *Framework) record(e *scheduler.Event) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.Subscribed++
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			f.Offers[o.GetId().GetValue()] = o
		}
	case scheduler.Event_INVERSE_OFFERS:
		f.InverseOffer = e.GetInverseOffers().GetInverseOffers()[0]
	case scheduler.Event_RESCIND:
		f.Rescinded++
		delete(f.Offers, e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_UPDATE:
		s := e.GetUpdate().GetStatus()
		id := s.GetTaskId().GetValue()
		f.States[id] = append(f.States[id], s.GetState())
		f.last[id] = s
		if s.GetState().Terminal() {
			if f.TerminalUpdates[id] == nil {
				f.TerminalUpdates[id] = map[string]bool{}
			}
			f.TerminalUpdates[id][string(s.GetUuid())] = true
		}
	case scheduler.Event_FAILURE:
		f.failures++
		f.LastFailure = e.GetFailure()
	case scheduler.Event_MESSAGE:
		f.messages = append(f.messages, string(e.GetMessage().GetData()))
	}
}

// Count calls read while no event is being recorded.
func (f *Framework) Count(read func() int) int {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return read()
}

// ID returns the framework ID.
func (f *Framework) ID() string { return f.Session.FrameworkID().GetValue() }

// Teardown removes the framework and kills its tasks.
func (f *Framework) Teardown() {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	if err := f.Session.Teardown(ctx); err != nil {
		f.T.Logf("teardown: %v", err)
	}
	f.Cancel()
	_ = f.Session.Close()
	<-f.Closed
}

// Status returns the latest update of a task, or nil.
func (f *Framework) Status(id string) *mesos.TaskStatus {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return f.last[id]
}

// StatesOf returns the states that a task went through.
func (f *Framework) StatesOf(id string) []mesos.TaskState {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	var out []mesos.TaskState
	for _, s := range f.States[id] {
		if len(out) == 0 || out[len(out)-1] != s { // updates may be delivered twice
			out = append(out, s)
		}
	}
	return out
}

// History returns the states of all updates of a task, including repeated ones.
func (f *Framework) History(id string) []mesos.TaskState {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return slices.Clone(f.States[id])
}

// AwaitState waits until the latest update of every task has the given state.
func (f *Framework) AwaitState(state mesos.TaskState, ids ...string) {
	f.T.Helper()
	Await(f.T, fmt.Sprintf("%d tasks in %v", len(ids), state), func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for _, id := range ids {
			if s := f.States[id]; len(s) == 0 || s[len(s)-1] != state {
				return false
			}
		}
		return true
	})
}

// AwaitTerminal waits until every task has reached any terminal state.
func (f *Framework) AwaitTerminal(ids ...string) {
	f.T.Helper()
	var missing []string
	defer func() {
		if f.T.Failed() || len(missing) > 0 {
			f.T.Logf("tasks without a terminal status: %v", missing)
		}
	}()
	Await(f.T, "a terminal status of every task", func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		missing = missing[:0]
		for _, id := range ids {
			if s := f.States[id]; len(s) == 0 || !s[len(s)-1].Terminal() {
				missing = append(missing, fmt.Sprint(id, s))
			}
		}
		return len(missing) == 0
	})
}

// Reconcile requests explicit reconciliation of running tasks and waits for the updates.
func Reconcile(t *testing.T, f *Framework, ids ...string) {
	t.Helper()
	answers := func() int {
		n := 0
		for _, id := range ids {
			if s := f.last[id]; s.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION && s.GetState() == mesos.TaskState_TASK_RUNNING {
				n++
			}
		}
		return n
	}
	var tasks []*scheduler.Call_Reconcile_Task
	for _, id := range ids {
		tasks = append(tasks, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}})
	}
	if err := f.Session.Reconcile(context.Background(), tasks...); err != nil {
		t.Fatalf("reconcile: %v", err)
	}
	Await(t, "the responses to a reconciliation", func() bool { return f.Count(answers) == len(ids) })
}

// MessageExecutor sends an executor a message.
func (f *Framework) MessageExecutor(agent *mesos.AgentID, executor, text string) {
	f.T.Helper()
	if err := f.SendMessage(agent, executor, text); err != nil {
		f.T.Fatalf("MESSAGE: %v", err)
	}
}

// SendMessage is like MessageExecutor for a call that may fail.
func (f *Framework) SendMessage(agent *mesos.AgentID, executor, text string) error {
	return f.Session.Call(f.T.Context(), &scheduler.Call{Type: scheduler.Call_MESSAGE.Enum(), Message: &scheduler.Call_Message{
		AgentId: agent, ExecutorId: &mesos.ExecutorID{Value: &executor}, Data: []byte(text),
	}})
}

// ReceivedMessage reports whether an executor has sent the text.
func (f *Framework) ReceivedMessage(text string) bool {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return slices.Contains(f.messages, text)
}
