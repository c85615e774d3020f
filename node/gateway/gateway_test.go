package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func TestSubscribeReturnsWithTheFirstEvent(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.subscribe(subscribeCall("", "a"))
		sub := r.one().GetSubscribe()
		if sub.Resume != nil || sub.GetSessionId() == "" {
			t.Fatalf("the gateway sent %v, want a new subscription with a session ID", sub)
		}
		select {
		case <-got:
			t.Fatal("Subscribe returned before the leader responded, want it to wait")
		default:
		}
		r.event(sub.GetSessionId(), subscribedEvent("F1"))
		b := <-got
		if b.err != nil || b.s.ID != sub.GetSessionId() || b.s.framework() != "F1" {
			t.Fatalf("subscribing returned %+v, want a session for framework F1", b)
		}
	})
}

func TestSubscribeErrorIsDeliveredBeforeClose(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		for range 20 { // repeat, because select chooses randomly between two ready channels
			got := r.subscribe(subscribeCall("", "a"))
			id := r.one().GetSubscribe().GetSessionId()
			r.event(id, errorEvent("no"))
			r.closed(id)
			b := <-got
			if b.err != nil {
				t.Fatal(b.err)
			}
			if e := r.next(b.s); e.GetError().GetMessage() != "no" {
				t.Fatalf("the client received %v, want an error event with the message \"no\"", e)
			}
			if _, err := b.s.Next(t.Context(), nil); !errors.Is(err, errSessionClosed) {
				t.Fatalf("Next after the error: got %v, want errSessionClosed", err)
			}
			r.Close(b.s, nil)
			r.none()
		}
	})
}

func TestSubscribeClosedWithoutEventReturnsErrLeaderLost(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.subscribe(subscribeCall("", "a"))
		r.closed(r.one().GetSubscribe().GetSessionId())
		if b := <-got; !errors.Is(b.err, ErrLeaderLost) {
			t.Fatalf("subscribing returned %+v, want ErrLeaderLost", b)
		}
	})
}

func TestSubscribeSurvivesALeaderThatDiesBeforeItAnswers(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.subscribe(subscribeCall("", "a"))
		first := r.one().GetSubscribe()
		r.Disconnected()
		r.Connected(2)
		again := r.one().GetSubscribe()
		if again.GetSessionId() != first.GetSessionId() || again.Resume != nil {
			t.Fatalf("the gateway sent the new leader %v, want the same session ID and no resume flag", again)
		}
		r.event(again.GetSessionId(), subscribedEvent("F1"))
		if b := <-got; b.err != nil {
			t.Fatal(b.err)
		}
	})
}

func TestSubscribeFailsWhenOnlyTheLinkBroke(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.subscribe(subscribeCall("", "a"))
		id := r.one().GetSubscribe().GetSessionId()
		r.Disconnected()
		r.Connected(1)
		if b := <-got; !errors.Is(b.err, ErrLeaderLost) {
			t.Fatalf("subscribing returned %+v, want ErrLeaderLost", b)
		}
		if m := r.one(); m.GetClosed().GetSessionId() != id {
			t.Fatalf("the gateway sent %v, want it to close the session", m)
		}
	})
}

func TestSubscribeTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.subscribe(subscribeCall("", "a"))
		id := r.one().GetSubscribe().GetSessionId()
		synctest.Sleep(subscribeWait + time.Second)
		if b := <-got; !errors.Is(b.err, ErrNoLeader) {
			t.Fatalf("subscribing returned %+v, want ErrNoLeader", b)
		}
		if m := r.one(); m.GetClosed().GetSessionId() != id {
			t.Fatalf("the gateway sent %v, want it to close the session", m)
		}
	})
}

func TestClientThatLeavesClosesItsSession(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a")
		r.event(s.ID, offersEvent("O1"))
		r.Close(s, nil)
		if m := r.one(); m.GetClosed().GetSessionId() != s.ID || m.GetClosed().GetCutOff() {
			t.Fatalf("the gateway sent %v, want it to close the session with CutOff unset", m)
		}
		r.Close(s, nil)
		r.none()
		if used := r.memory.Load(); used != 0 {
			t.Fatalf("%d bytes are still counted as queued, want 0", used)
		}
		r.event(s.ID, offersEvent("O2")) // this event was in flight when the client disconnected
		if m := r.one(); m.GetClosed().GetSessionId() != s.ID {
			t.Fatalf("the gateway sent %v, want it to close the session", m)
		}
	})
}

func TestSessionIsResumedAndItsOffersRescinded(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a")
		r.event(s.ID, offersEvent("O1", "O2", "O3", "O4"))
		r.event(s.ID, &scheduler.Event{Type: scheduler.Event_RESCIND.Enum(), Rescind: &scheduler.Event_Rescind{OfferId: offersEvent("O2").Offers.Offers[0].Id}})
		ids := []*mesos.OfferID{{Value: new("I1")}, {Value: new("I2")}, {Value: new("I3")}}
		r.event(s.ID, &scheduler.Event{Type: scheduler.Event_INVERSE_OFFERS.Enum(), InverseOffers: &scheduler.Event_InverseOffers{
			InverseOffers: []*mesos.InverseOffer{{Id: ids[0]}, {Id: ids[1]}, {Id: ids[2]}}}})
		r.event(s.ID, &scheduler.Event{Type: scheduler.Event_RESCIND_INVERSE_OFFER.Enum(), RescindInverseOffer: &scheduler.Event_RescindInverseOffer{InverseOfferId: ids[1]}})
		r.events(s)
		r.done(acceptCall("F1", []string{"O1"}, nil), http.StatusAccepted)
		answer := callOf("F1", scheduler.Call_ACCEPT_INVERSE_OFFERS)
		answer.AcceptInverseOffers = &scheduler.Call_AcceptInverseOffers{InverseOfferIds: ids[:1]}
		r.done(answer, http.StatusAccepted)
		r.Disconnected()
		var rescinded []string
		for _, e := range r.events(s) {
			rescinded = append(rescinded, e.GetRescind().GetOfferId().GetValue()+e.GetRescindInverseOffer().GetInverseOfferId().GetValue())
		}
		if !slices.Equal(rescinded, []string{"O3", "O4", "I3"}) {
			t.Fatalf("rescinded offers = %v, want [O3 O4 I3]", rescinded)
		}
		r.Connected(2)
		sub := r.one().GetSubscribe()
		if !sub.GetResume() || sub.GetSessionId() != s.ID || sub.GetCall().GetFrameworkId().GetValue() != "F1" ||
			sub.GetCall().GetSubscribe().GetFrameworkInfo().GetId().GetValue() != "F1" {
			t.Fatalf("the gateway resubscribed with %v, want it to resume the session with framework ID F1", sub)
		}
		r.Disconnected()
		if events := r.events(s); len(events) != 0 {
			t.Fatalf("the framework received events %v, want no second rescind of the same offer", events)
		}
	})
}

func TestSessionIsResumedWithCurrentState(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.session("F1", "a", "b", "c")
		suppressed := func() []string {
			t.Helper()
			r.Disconnected()
			r.Connected(r.term + 1)
			return r.one().GetSubscribe().GetCall().GetSubscribe().GetSuppressedRoles()
		}
		call := func(c scheduler.Call_Type, roles ...string) *scheduler.Call {
			m := callOf("F1", c)
			m.Suppress, m.Revive = &scheduler.Call_Suppress{Roles: roles}, &scheduler.Call_Revive{Roles: roles}
			return m
		}
		for _, step := range []struct {
			call *scheduler.Call
			code uint32
			want []string
		}{
			{call(scheduler.Call_SUPPRESS, "b"), 202, []string{"b"}},
			{call(scheduler.Call_SUPPRESS, "a", "nobody's"), 202, []string{"b"}},
			{call(scheduler.Call_SUPPRESS), 202, []string{"a", "b", "c"}},
			{call(scheduler.Call_REVIVE, "a"), 202, []string{"b", "c"}},
			{call(scheduler.Call_REVIVE), 400, []string{"b", "c"}},
			{call(scheduler.Call_REVIVE), 202, nil},
		} {
			r.done(step.call, step.code)
			if got := suppressed(); !slices.Equal(got, step.want) {
				t.Fatalf("after call %v, the suppressed roles are %v, want %v", step.call, got, step.want)
			}
		}
		update := callOf("F1", scheduler.Call_UPDATE_FRAMEWORK)
		update.UpdateFramework = &scheduler.Call_UpdateFramework{
			FrameworkInfo: proto.CloneOf(subscribeCall("F1", "d").GetSubscribe().GetFrameworkInfo()), SuppressedRoles: []string{"d"},
		}
		r.done(update, 200)
		if got := suppressed(); !slices.Equal(got, []string{"d"}) {
			t.Fatalf("suppressed roles after UPDATE_FRAMEWORK = %v, want [d]", got)
		}
	})
}

func TestCallWaitsForALeader(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		got := r.call(callOf("F1", scheduler.Call_REVIVE))
		r.none()
		synctest.Sleep(leaderWait - time.Second)
		r.Connected(1)
		r.reply(r.one().GetCall().GetCallId(), 202, "")
		if a := <-got; a.err != nil || a.reply.Code != 202 {
			t.Fatalf("the call returned %+v, want status 202", a)
		}
	})
}

func TestCallWithoutALeaderFailsInTime(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		began := time.Now()
		if a := <-r.call(callOf("F1", scheduler.Call_REVIVE)); !errors.Is(a.err, ErrNoLeader) {
			t.Fatalf("the call returned %+v, want ErrNoLeader", a)
		}
		if took := time.Since(began); took != leaderWait {
			t.Fatalf("the call failed after %s, want %s", took, leaderWait)
		}
	})
}

func TestCallIsNeverSentTwice(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		got := r.call(callOf("F1", scheduler.Call_REVIVE))
		id := r.one().GetCall().GetCallId()
		r.Disconnected()
		if a := <-got; !errors.Is(a.err, ErrLeaderLost) {
			t.Fatalf("the call returned %+v, want ErrLeaderLost", a)
		}
		r.Connected(2)
		r.none()
		r.reply(id, 202, "") // a reply from the previous leader, which no call is waiting for
	})
}

func TestUnsentCallGoesToNextLeader(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.up.set(errNotTaken)
		got := r.call(callOf("F1", scheduler.Call_REVIVE))
		opened := r.subscribe(subscribeCall("", "a"))
		r.none()
		r.Disconnected()
		r.up.set(nil)
		r.Connected(2)
		synctest.Wait()
		for _, m := range r.up.take() {
			if c := m.GetCall(); c != nil {
				r.reply(c.GetCallId(), 202, "")
			} else {
				r.event(m.GetSubscribe().GetSessionId(), subscribedEvent("F1"))
			}
		}
		if a := <-got; a.err != nil {
			t.Fatal(a.err)
		}
		if b := <-opened; b.err != nil {
			t.Fatal(b.err)
		}
	})
}

func TestCallReturnsWhenClientCancels(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		ctx, cancel := context.WithCancel(t.Context())
		got := make(chan error, 1)
		go func() {
			_, err := r.Call(ctx, "", nil, callOf("F1", scheduler.Call_REVIVE))
			got <- err
		}()
		synctest.Wait()
		cancel()
		if err := <-got; !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		r.Connected(1)
		r.none()
	})
}

func TestUnknownLeaderMessageIsIgnored(t *testing.T) {
	r := newRig(t)
	if err := r.Receive(&protocol.MasterToGateway{}); err != nil {
		t.Fatal(err)
	}
}
