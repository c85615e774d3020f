package offers

import (
	"fmt"
	"testing"

	"muster/offers/core/cluster"

	"muster/offers/core/outbox"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// reader is a fake framework client. Its gateway reports how many events the client has read.
type reader struct {
	s        *scenario
	received []string // task IDs of the updates received, in order
	read     int
}

func paced(t *testing.T) *reader {
	s := scenarioWithOffer(t)
	r := &reader{s: s}
	s.w.onEffect = func(e cluster.Effect) {
		if g, ok := e.(cluster.ToGateway); ok && g.Message.GetEvent().GetEvent().GetUpdate() != nil {
			r.received = append(r.received, g.Message.GetEvent().GetEvent().GetUpdate().GetStatus().GetTaskId().GetValue())
		}
	}
	s.w.onLog = func(string) {}
	r.announce(1)
	return r
}

func (r *reader) announce(link cluster.Link) {
	r.received, r.read = nil, 0
	r.s.w.do(FromGateway{link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
		SessionId: new("s1"), Paced: new(true), Resume: new(true),
	}}}})
}

func (r *reader) call(c *scheduler.Call) {
	c.FrameworkId = cluster.FrameworkID("m1-0000")
	r.s.w.do(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
		CallId: new(uint64(1000 + r.read)), SessionId: new("s1"), Call: c,
	}}}})
}

// reads reports that the client has read n more events.
func (r *reader) reads(n int) {
	r.read += n
	r.s.w.do(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Progress{Progress: &protocol.Progress{
		SessionId: new("s1"), Read: new(uint64(r.read)),
	}}}})
}

func reconcileCall(n int) *scheduler.Call {
	c := &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}}
	for i := range n {
		c.Reconcile.Tasks = append(c.Reconcile.Tasks, &scheduler.Call_Reconcile_Task{TaskId: cluster.TaskID(fmt.Sprint("t", i))})
	}
	return c
}

func TestBurstIsPacedByClientReads(t *testing.T) {
	const burst = 5*outbox.Window + 17
	r := paced(t)
	r.call(reconcileCall(burst))
	for len(r.received) < burst {
		if ahead := len(r.received) - r.read; ahead != outbox.Window {
			t.Fatalf("%d events were sent but not yet read, want %d", ahead, outbox.Window)
		}
		r.reads(1000)
	}
	for i, id := range r.received {
		if id != fmt.Sprint("t", i) {
			t.Fatalf("event %d is for the wrong task %s", i, id)
		}
	}
}

// TestBurstContinuesOnNewLink checks that queued events survive a link failure. Events that were in flight are lost.
func TestBurstContinuesOnNewLink(t *testing.T) {
	r := paced(t)
	r.call(reconcileCall(outbox.Window + 500))
	r.s.run("lost 1")
	r.s.run("gateway 1")
	r.announce(1)
	if len(r.received) != 500 {
		t.Fatalf("received %d events after the link reconnected, want 500", len(r.received))
	}
}

func TestStreamIsClosedIfClientNeverReads(t *testing.T) {
	r := paced(t)
	for range outbox.MaxSize/200_000 + 2 {
		r.call(reconcileCall(200_000))
	}
	r.s.run("pass 1s")
	if f := r.s.w.core.Frameworks["m1-0000"]; f.Session != nil {
		t.Fatalf("the session is still open with %d events queued, want it closed", f.Session.Outbox.Len())
	}
}

func TestReadProgressIsCappedAtSentEvents(t *testing.T) {
	r := paced(t)
	r.reads(1 << 40)
	r.received = nil
	r.call(reconcileCall(3 * outbox.Window))
	if len(r.received) != outbox.Window {
		t.Fatalf("received %d events in one burst, want %d", len(r.received), outbox.Window)
	}
}

// TestReconciliationUsesStateAtSendTime checks that a queued reconciliation reports each task's state at the time of
// sending, and not at the time of the request.
func TestReconciliationUsesStateAtSendTime(t *testing.T) {
	r := paced(t)
	for _, line := range []string{
		"launch 1 s1 m1-0000 m1-O0 m1-S0 t1/cpus:1 t2/cpus:1", "update 2 m1-0000 t1 TASK_RUNNING uuid=01", "update 2 m1-0000 t2 TASK_RUNNING uuid=02",
	} {
		r.s.run(line)
	}
	r.received = nil
	r.call(reconcileCall(2 * outbox.Window))
	r.call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
	r.s.run("update 2 m1-0000 t2 TASK_FINISHED uuid=03")
	r.s.run("ack 1 s1 m1-0000 m1-S0 t2 3")
	r.reads(3 * outbox.Window)
	r.reads(3 * outbox.Window)
	// Expect a reconciliation update for t1, and only the terminal update for t2.
	if reported := fmt.Sprint(r.received[2*outbox.Window:]); reported != "[t1 t2]" {
		t.Fatalf("got events %v after the burst, want [t1 t2]", reported)
	}
}

// TestLargestBacklogIsClosedFirst lets one client fill the shared queue limit while another reconciles many tasks. Only
// the first client's stream must be closed.
func TestLargestBacklogIsClosedFirst(t *testing.T) {
	r := paced(t)
	r.call(reconcileCall(outbox.MaxTotalSize + outbox.Window))
	r.s.run("subscribe 1 s2 role=a failover=60")
	r.s.w.do(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
		SessionId: new("s2"), Paced: new(true), Resume: new(true)}}}})
	r.s.send(parse("call 1 s2 m1-0001"), reconcileCall(2*outbox.FairShareSize))
	r.s.run("pass 1s")
	if full, other := r.s.w.core.Frameworks["m1-0000"], r.s.w.core.Frameworks["m1-0001"]; full.Session != nil || other.Session == nil {
		t.Errorf("the first session is open: %t, the other: %t; want false, true",
			full.Session != nil, other.Session != nil)
	}
}

// TestQueuedExecutorMessagesAreLimited sends large executor messages while the framework's gateway is disconnected.
func TestQueuedExecutorMessagesAreLimited(t *testing.T) {
	r := paced(t)
	r.s.run("lost 1")
	for range 100 {
		r.s.w.do(FromAgent{2, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorMessage{ExecutorMessage: &protocol.ExecutorMessage{
			FrameworkId: cluster.FrameworkID("m1-0000"), ExecutorId: cluster.ExecutorID("e"), Data: make([]byte, 1<<20)}}}})
	}
	if s := r.s.w.core.Frameworks["m1-0000"].Session; s == nil || s.Outbox.Len() != 1 {
		t.Errorf("got session open = %t with %d queued messages, want an open session with 1", s != nil, s.Outbox.Len())
	}
}
