package gateway

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// uplink records the messages that a gateway sends to the leader.
type uplink struct {
	mu   sync.Mutex
	sent []*protocol.GatewayToMaster
	fail error
}

func (u *uplink) Send(m *protocol.GatewayToMaster) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.fail != nil {
		return u.fail
	}
	u.sent = append(u.sent, m)
	return nil
}

// take returns the messages sent since the last call.
func (u *uplink) take() []*protocol.GatewayToMaster {
	u.mu.Lock()
	defer u.mu.Unlock()
	sent := u.sent
	u.sent = nil
	return sent
}

func (u *uplink) set(fail error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.fail = fail
}

var errNotTaken = errors.New("not taken")

func frameworkID(id string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: &id} }

func subscribeCall(id string, roles ...string) *scheduler.Call {
	info := &mesos.FrameworkInfo{User: new("u"), Name: new("n"), Roles: roles,
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}}
	c := &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info}}
	if id != "" {
		c.FrameworkId, info.Id = frameworkID(id), frameworkID(id)
	}
	return c
}

func callOf(framework string, t scheduler.Call_Type) *scheduler.Call {
	return &scheduler.Call{FrameworkId: frameworkID(framework), Type: t.Enum()}
}

func acceptCall(framework string, offers, tasks []string) *scheduler.Call {
	c := callOf(framework, scheduler.Call_ACCEPT)
	c.Accept = &scheduler.Call_Accept{}
	for _, o := range offers {
		c.Accept.OfferIds = append(c.Accept.OfferIds, &mesos.OfferID{Value: new(o)})
	}
	var infos []*mesos.TaskInfo
	for _, t := range tasks {
		infos = append(infos, &mesos.TaskInfo{Name: new(t), TaskId: &mesos.TaskID{Value: new(t)}, AgentId: &mesos.AgentID{Value: new("S0")}})
	}
	c.Accept.Operations = []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: infos}}}
	return c
}

func subscribedEvent(framework string) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum(), Subscribed: &scheduler.Event_Subscribed{FrameworkId: frameworkID(framework)}}
}

func offersEvent(ids ...string) *scheduler.Event {
	e := &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{}}
	for _, id := range ids {
		e.Offers.Offers = append(e.Offers.Offers, &mesos.Offer{Id: &mesos.OfferID{Value: new(id)}})
	}
	return e
}

func updateEvent(task string) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: new(task)}, State: mesos.TaskState_TASK_RUNNING.Enum(),
	}}}
}

func errorEvent(text string) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_ERROR.Enum(), Error: &scheduler.Event_Error{Message: &text}}
}

// rig is a gateway whose leader is simulated by the test.
type rig struct {
	*Gateway
	t      *testing.T
	up     *uplink
	stream *string // ID of the most recent session
}

func newRig(t *testing.T) *rig {
	up := &uplink{}
	return &rig{Gateway: New(up, func(link.Position) {}, nil), t: t, up: up}
}

func (r *rig) receive(m *protocol.MasterToGateway) {
	r.t.Helper()
	if err := r.Receive(m); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) event(session string, events ...*scheduler.Event) {
	r.t.Helper()
	for _, e := range events {
		r.receive(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Event{Event: &protocol.Event{SessionId: &session, Event: e}}})
	}
}

func (r *rig) closed(session string) {
	r.t.Helper()
	r.receive(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Closed{Closed: &protocol.Closed{SessionId: &session}}})
}

func (r *rig) reply(id uint64, code uint32, text string) {
	r.t.Helper()
	r.receive(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: &protocol.Reply{CallId: &id, Code: &code, Message: &text}}})
}

// one asserts that exactly one message was sent to the leader since the last check, and returns that message.
func (r *rig) one() *protocol.GatewayToMaster {
	r.t.Helper()
	synctest.Wait()
	sent := r.up.take()
	if len(sent) != 1 {
		r.t.Fatalf("the gateway sent %d messages to the leader, want 1: %v", len(sent), sent)
	}
	return sent[0]
}

// none fails the test if any message was sent to the leader since the last check.
func (r *rig) none() {
	r.t.Helper()
	synctest.Wait()
	if sent := r.up.take(); len(sent) != 0 {
		r.t.Fatalf("the gateway sent %v to the leader, want no messages", sent)
	}
}

// subscribeResult is the result of a Subscribe call.
type subscribeResult struct {
	s   *Session
	err error
}

func (r *rig) subscribe(call *scheduler.Call) <-chan subscribeResult {
	out := make(chan subscribeResult, 1)
	go func() {
		s, err := r.Subscribe(r.t.Context(), "", call)
		out <- subscribeResult{s, err}
	}()
	return out
}

// session subscribes a framework and returns its session.
func (r *rig) session(framework string, roles ...string) *Session {
	r.t.Helper()
	got := r.subscribe(subscribeCall("", roles...))
	id := r.one().GetSubscribe().GetSessionId()
	r.event(id, subscribedEvent(framework))
	b := <-got
	if b.err != nil {
		r.t.Fatal(b.err)
	}
	r.stream = &b.s.ID
	if e := r.next(b.s); e.GetSubscribed().GetFrameworkId().GetValue() != framework {
		r.t.Fatalf("first event is %v, want SUBSCRIBED", e)
	}
	return b.s
}

func (r *rig) next(s *Session) *scheduler.Event {
	r.t.Helper()
	events := r.events(s)
	if len(events) != 1 {
		r.t.Fatalf("%d events are queued for the client, want 1: %v", len(events), events)
	}
	return events[0]
}

// events returns the session's queued events.
func (r *rig) events(s *Session) []*scheduler.Event {
	synctest.Wait()
	return s.pop()
}

type answered struct {
	reply Reply
	err   error
}

func (r *rig) call(call *scheduler.Call) <-chan answered {
	out := make(chan answered, 1)
	go func() {
		reply, err := r.Call(r.t.Context(), "", r.stream, call)
		out <- answered{reply, err}
	}()
	return out
}

// done makes a scheduler call and has the fake leader respond with the given status code.
func (r *rig) done(call *scheduler.Call, code uint32) {
	r.t.Helper()
	got := r.call(call)
	r.reply(r.one().GetCall().GetCallId(), code, "")
	if a := <-got; a.err != nil || a.reply.Code != int(code) {
		r.t.Fatalf("the call returned %+v, want status %d", a, code)
	}
}

func bubble(t *testing.T, f func(t *testing.T, r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, newRig(t)) })
}
