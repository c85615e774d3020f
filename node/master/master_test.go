package master

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/link"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestNodeThatDoesNotLeadRefusesLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		refused := func() {
			t.Helper()
			if _, _, err := r.AgentAcceptor().Open("p", &agentPeer{}); !errors.Is(err, link.ErrNotLeading) {
				t.Fatalf("agent link on a follower: got %v, want ErrNotLeading", err)
			}
			if _, _, err := r.GatewayAcceptor().Open("p", &gatewayPeer{}); !errors.Is(err, link.ErrNotLeading) {
				t.Fatalf("opening a gateway link on a follower returned %v, want ErrNotLeading", err)
			}
			if replica, term := r.Leading(); replica != nil || term != 0 {
				t.Fatal("Leading() on a follower returned a view or a term, want neither")
			}
		}
		refused()
		r.lead(5)
		r.stop()
		refused()
	})
}

func TestOfferGoesFromAgentToFramework(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		a, fromAgent := r.agent()
		g, fromGateway := r.gateway()
		must(t, fromAgent.Receive(register()))
		got := a.take()
		if len(got) == 0 || got[0].GetRegistered().GetAgentId().GetValue() == "" || got[0].GetTerm() != 5 {
			t.Fatalf("the agent received %v, want a registration reply with an agent ID in term 5", got)
		}
		must(t, fromGateway.Receive(subscribe("s")))
		time.Sleep(time.Second)
		types := events(g.take())
		if len(types) != 2 || types[0] != scheduler.Event_SUBSCRIBED || types[1] != scheduler.Event_OFFERS {
			t.Fatalf("the framework received %v, want SUBSCRIBED and OFFERS", types)
		}
		v := r.view()
		if len(v.Agents()) != 1 || len(v.Frameworks()) != 1 || len(v.Offers()) != 1 || v.Master().GetTerm() != 5 {
			t.Fatalf("the view has %d agents, %d frameworks and %d offers, want one of each", len(v.Agents()), len(v.Frameworks()), len(v.Offers()))
		}
		if r.StepCount() == 0 {
			t.Fatal("Steps() = 0, want at least one step counted")
		}
	})
}

// TestDroppedMessageIsReplacedByHeartbeat checks that a heartbeat is sent in place of a dropped event. Otherwise flow
// control would wait forever for the framework to read the event.
func TestDroppedMessageIsReplacedByHeartbeat(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		g, fromGateway := r.gateway()
		must(t, fromGateway.Receive(subscribe("s")))
		id := g.take()[0].GetEvent().GetEvent().GetSubscribed().GetFrameworkId()
		a, fromAgent := r.agent()
		must(t, fromAgent.Receive(register()))
		a.take()
		time.Sleep(time.Second)
		g.take()
		g.full = func(m *protocol.MasterToGateway) bool { return m.GetEvent().GetEvent().GetMessage() != nil }
		must(t, fromAgent.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorMessage{ExecutorMessage: &protocol.ExecutorMessage{
			FrameworkId: id, ExecutorId: &mesos.ExecutorID{Value: new("e")}, Data: []byte("x"),
		}}}))
		if got := g.take(); len(got) != 1 || got[0].GetEvent().GetSessionId() != "s" || got[0].GetEvent().GetEvent().GetType() != scheduler.Event_HEARTBEAT {
			t.Errorf("the gateway received %v, want a heartbeat", got)
		}
	})
}

func TestSlowQuorumDoesNotBlockCore(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		r.quorum.held = true
		a, fromAgent := r.agent()
		must(t, fromAgent.Receive(register()))
		if got := a.take(); len(got) != 0 {
			t.Fatalf("the leader responded before the change was committed: %v", got)
		}
		g, fromGateway := r.gateway()
		must(t, fromGateway.Receive(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}))
		if got := g.take(); len(got) != 1 || got[0].GetHeartbeat() == nil {
			t.Fatalf("the gateway received %v in response to a heartbeat, want one heartbeat", got)
		}
		r.quorum.release()
		if got := a.take(); len(got) == 0 || got[0].GetRegistered() == nil {
			t.Fatalf("the agent received %v, want a registration reply", got)
		}
	})
}

func TestUnresponsiveAgentIsMarkedUnreachable(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		_, fromAgent := r.agent()
		must(t, fromAgent.Receive(register()))
		unreachable := func(op *registry.Op) bool { return op.GetMarkAgentUnreachable() != nil }
		beat := &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}
		for range 20 {
			time.Sleep(15 * time.Second)
			must(t, fromAgent.Receive(beat))
		}
		if r.quorum.proposed(unreachable) {
			t.Fatal("an agent that sends heartbeats was marked unreachable")
		}
		synctest.Sleep(80 * time.Second)
		if !r.quorum.proposed(unreachable) || len(r.view().Agents()) != 0 || len(r.view().UnreachableAgents()) != 1 {
			t.Fatal("an unresponsive agent was not marked unreachable")
		}
	})
}

func TestDisconnectedAgentIsNotOffered(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		_, fromAgent := r.agent()
		must(t, fromAgent.Receive(register()))
		if a := r.waitAgent(); !a {
			t.Fatal("the registered agent is inactive, want it active")
		}
		fromAgent.Closed(link.ErrSlowPeer)
		if a := r.waitAgent(); a {
			t.Fatal("the disconnected agent is still active, want it inactive")
		}
	})
}

// waitAgent reports whether the only agent is active.
func (r *rig) waitAgent() bool {
	r.t.Helper()
	return r.view().Agents()[0].GetActive()
}

func TestSlowPeerDoesNotAffectOthers(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		slow, fromSlow := r.gateway()
		slow.slow = true
		quick, fromQuick := r.gateway()
		must(t, fromSlow.Receive(subscribe("s1")), fromQuick.Receive(subscribe("s2")))
		if types := events(quick.take()); len(types) != 1 || types[0] != scheduler.Event_SUBSCRIBED {
			t.Fatalf("the responsive gateway received %v, want SUBSCRIBED", types)
		}
	})
}

func TestMessageBeforeRegistrationClosesLink(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		a, fromAgent := r.agent()
		must(t, fromAgent.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}))
		if a.end() == nil {
			t.Fatal("the link of an unregistered agent that sent a message is still open, want it closed")
		}
		fromAgent.Closed(nil)
	})
}

func TestLeadershipEndsWithAllItsLinksAndItsView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.lead(5)
		a, fromAgent := r.agent()
		g, fromGateway := r.gateway()
		must(t, fromAgent.Receive(register()))
		replica, _ := r.Leading()
		w, err := replica.Watch(t.Context())
		must(t, err)
		r.stop()
		if a.end() == nil || g.end() == nil {
			t.Fatal("a link is still open after leadership ended")
		}
		for err == nil {
			_, err = w.Next(t.Context())
		}
		if !errors.Is(err, link.ErrWatchEnded) {
			t.Fatalf("the watch ended with %v, want ErrWatchEnded", err)
		}
		if _, err := replica.Snapshot(t.Context()); err == nil {
			t.Fatal("the view of a deposed leader is still readable")
		}
		// After the term has ended, incoming messages must be discarded without blocking.
		for range 2 * agentInputs {
			_ = fromAgent.Receive(register()) // the result does not matter
		}
		fromAgent.Closed(nil)
		fromGateway.Closed(nil)
	})
}

// fragile is a fake state machine that panics on every agent message.
type fragile struct{ links map[offers.Link]bool }

func (f *fragile) Deadline() time.Time { return time.Time{} }

func (f *fragile) Step(_ time.Time, in offers.Input) []offers.Effect {
	switch in := in.(type) {
	case offers.FromAgent:
		panic("poison")
	case offers.FromGateway:
		return []offers.Effect{offers.ToGateway{Link: in.Link, Message: &protocol.MasterToGateway{}}}
	case offers.AgentDisconnected:
		delete(f.links, in.Link)
	case offers.AgentConnected:
		f.links[in.Link] = true
	}
	return nil
}

func TestPanicOnMessageClosesOnlyItsLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newRig(t).Master
		ctx, cancel := context.WithCancel(t.Context())
		f := &fragile{map[offers.Link]bool{}}
		r := newLeaderTerm(ctx, m, f, 5)
		m.current.Store(r)
		var running sync.WaitGroup
		running.Go(r.run)
		a, g := &agentPeer{}, &gatewayPeer{}
		_, fromAgent, err := m.AgentAcceptor().Open("a", a)
		must(t, err)
		_, fromGateway, err := m.GatewayAcceptor().Open("g", g)
		must(t, err, fromAgent.Receive(register()))
		if a.end() == nil {
			t.Fatal("the link whose message caused a panic is still open, want it closed")
		}
		fromAgent.Closed(nil)
		must(t, fromGateway.Receive(subscribe("s")))
		if len(g.take()) != 1 || g.end() != nil {
			t.Fatal("a panic on one link disrupted another link, want it unaffected")
		}
		cancel()
		running.Wait()
		if len(f.links) != 0 {
			t.Fatal("expected the master to be notified that the link closed, but it still has the link")
		}
	})
}

// late is a fake state machine that panics on every tick.
type late struct{ fragile }

func (*late) Deadline() time.Time { return time.Now().Add(time.Second) }

func (l *late) Step(now time.Time, in offers.Input) []offers.Effect {
	if _, ok := in.(offers.Tick); ok {
		panic("poison")
	}
	return l.fragile.Step(now, in)
}

func TestPanicOnTickEndsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLeaderTerm(t.Context(), newRig(t).Master, &late{fragile{map[offers.Link]bool{}}}, 5)
		r.run() // run must return after the panic, although the node is still the leader
		if cause := context.Cause(r.ctx); !errors.Is(cause, errCoreFailed) {
			t.Fatal(cause)
		}
	})
}

// busy is a fake state machine that takes half a second per call and always has a timer tick due.
type busy struct{ calls, most int } // calls since the last Tick, and the maximum between two Ticks

func (*busy) Deadline() time.Time { return time.Now() }

func (b *busy) Step(_ time.Time, in offers.Input) []offers.Effect {
	switch in.(type) {
	case offers.Tick:
		b.calls = 0
	case offers.FromGateway:
		time.Sleep(500 * time.Millisecond)
		b.calls++
		b.most = max(b.most, b.calls)
	}
	return nil
}

func TestSlowCallsDoNotStarveTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		b := &busy{}
		r := newLeaderTerm(ctx, newRig(t).Master, b, 5)
		for range 1000 {
			must(t, r.inbox.fromGateway(ctx, offers.FromGateway{Message: subscribe("s")}, make(chan struct{}, 1)))
		}
		r.run()
		if b.most > 30 { // allow some slack, because select chooses randomly between calls and ticks
			t.Errorf("a timer tick was queued behind %d calls, want at most 30", b.most)
		}
	})
}

func TestEachTermHasNewMasterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ids := map[string]bool{}
		for term := uint64(5); term < 8; term++ {
			r.lead(term)
			if _, at := r.Leading(); at != term {
				t.Fatalf("the node leads in term %d, want %d", at, term)
			}
			ids[r.view().Master().GetInfo().GetId()] = true
			r.stop()
		}
		if len(ids) != 3 {
			t.Fatalf("got leader IDs %v, want three different ones", ids)
		}
	})
}

func TestMailboxKeepsAllInOrder(t *testing.T) {
	b := newMailbox[int]()
	var putting sync.WaitGroup
	putting.Go(func() {
		for i := range 10_000 {
			b.put(i)
		}
	})
	for next := 0; next < 10_000; {
		<-b.wake
		for _, v := range b.take() {
			if v != next {
				t.Fatalf("got %d, want %d", v, next)
			}
			next++
		}
	}
	putting.Wait()
}

// slowAgents is a fake state machine that takes a second per agent input, and records how far ticks are backdated.
type slowAgents struct{ lag, maxLag time.Duration }

func (*slowAgents) Deadline() time.Time { return time.Now().Add(-time.Second) }

func (s *slowAgents) Step(now time.Time, in offers.Input) []offers.Effect {
	if _, ok := in.(offers.Tick); ok {
		s.lag = time.Since(now)
		s.maxLag = max(s.maxLag, s.lag)
	}
	time.Sleep(time.Second)
	return nil
}

func TestTicksCarryTheArrivalOfTheOldestAgentInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		s := &slowAgents{}
		r := newLeaderTerm(ctx, newRig(t).Master, s, 5)
		for range 100 {
			must(t, r.inbox.fromAgent(ctx, offers.AgentDisconnected{}))
		}
		r.run()
		if s.maxLag < time.Minute || s.lag != 0 {
			t.Errorf("ticks were backdated by up to %v and finally by %v, want over a minute and 0s", s.maxLag, s.lag)
		}
	})
}
