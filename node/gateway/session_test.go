package gateway

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func TestSlowClientLosesOnlyItsOwnStream(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		slow, quick := r.session("F1", "a"), r.session("F2", "a")
		for range sessionEvents {
			r.event(slow.ID, updateEvent("t"))
			r.event(quick.ID, updateEvent("t"))
			r.events(quick)
		}
		r.none()
		r.event(slow.ID, updateEvent("one too many"))
		if m := r.one(); m.GetClosed().GetSessionId() != slow.ID {
			t.Fatalf("the gateway sent %v, want it to close the slow client's session", m)
		}
		if _, err := slow.Next(t.Context(), nil); !errors.Is(err, ErrSlowClient) {
			t.Fatalf("the slow client's stream ended with %v, want ErrSlowClient", err)
		}
		r.event(quick.ID, updateEvent("t"))
		r.next(quick)
		if c := r.Counts(); c.SlowClients != 1 || c.Sessions != 1 {
			t.Fatalf("Counts() = %+v, want 1 slow client and 1 session", c)
		}
		if used := r.memory.Load(); used != 0 {
			t.Fatalf("%d bytes are still counted as queued, want 0", used)
		}
	})
}

func TestTotalQueuedBytesAreLimited(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		big := updateEvent(strings.Repeat("x", 8<<20))
		var sessions []*Session
		for i := range 2 * memoryBytes / (8 << 20) / 3 {
			s := r.session(fmt.Sprint("F", i), "a")
			sessions = append(sessions, s)
			r.event(s.ID, big, big, big)
			r.up.take()
		}
		if used := r.memory.Load(); used > memoryBytes+(16<<20) {
			t.Fatalf("%d bytes are queued, want at most %d", used, memoryBytes+(16<<20))
		}
		if r.Counts().SlowClients == 0 {
			t.Fatal("expected at least one slow client to be disconnected, but none was")
		}
		for _, s := range sessions {
			r.Close(s, nil)
		}
		if used := r.memory.Load(); used != 0 {
			t.Fatalf("%d bytes are still counted as queued, want 0", used)
		}
	})
}

func TestOldOutstandingOffersAreEvicted(t *testing.T) {
	var o outstanding
	for i := range 5 * offersKept {
		o.add(fmt.Sprint(i))
	}
	all := o.all()
	if len(all) > 2*offersKept || !slices.Contains(all, fmt.Sprint(5*offersKept-1)) {
		t.Fatalf("the session stores %d outstanding offers, want at most %d including the newest",
			len(all), 2*offersKept)
	}
}

// TestReadProgressIsReportedToLeader checks the progress reports that the leader uses for flow control.
func TestReadProgressIsReportedToLeader(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a") // the session has already read SUBSCRIBED
		read := func(n int) {
			for range n {
				r.event(s.ID, updateEvent("t"))
				r.next(s)
				r.ReportProgress(s)
			}
		}
		read(reportEvery - 2)
		r.none()
		read(1)
		if p := r.one().GetProgress(); p.GetSessionId() != s.ID || p.GetRead() != reportEvery {
			t.Fatalf("progress report = %v, want %d events read in this session", p, reportEvery)
		}
		r.Disconnected()
		r.Connected(2)
		r.one() // the session is resumed, and its count of read events restarts
		read(reportEvery)
		if p := r.one().GetProgress(); p.GetRead() != reportEvery {
			t.Fatalf("the progress report on the second link is %v, want %d events read", p, reportEvery)
		}
		r.Close(s, nil)
		r.one()
		r.ReportProgress(s)
		r.none()
	})
}

// TestFailoverRescindsAnyNumberOfOffers checks that a failover rescinds every outstanding offer without closing the
// stream, except offers that were used through another node.
func TestFailoverRescindsAnyNumberOfOffers(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a")
		const n = 2*sessionEvents + 10
		for i := range n {
			r.event(s.ID, offersEvent(fmt.Sprint("O", i)))
			r.next(s)
		}
		r.receive(settledCall(s.ID, acceptCall("F1", []string{"O7"}, nil)))
		r.Disconnected()
		r.Connected(2)
		if sent := r.one(); !sent.GetSubscribe().GetResume() {
			t.Fatalf("the gateway sent %v, want it to resume the session", sent)
		}
		r.event(s.ID, updateEvent("t"))
		gone := map[string]bool{}
		for last := false; !last; {
			events, err := s.Next(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range events {
				gone[e.GetRescind().GetOfferId().GetValue()] = true
				last = e.GetUpdate() != nil
			}
		}
		delete(gone, "") // ignore the status update, which has no offer ID
		if len(gone) != n-1 || gone["O7"] {
			t.Fatalf("%d offers were rescinded, want %d", len(gone), n-1)
		}
	})
}

func TestSessionIsResumedWithCallsFromOtherNodes(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a", "b")
		suppress := callOf("F1", scheduler.Call_SUPPRESS)
		suppress.Suppress = &scheduler.Call_Suppress{Roles: []string{"b"}}
		request := callOf("F1", scheduler.Call_REQUEST)
		request.Request = &scheduler.Call_Request{Requests: []*mesos.Request{{AgentId: &mesos.AgentID{Value: new("S1")}}}}
		r.receive(settledCall(s.ID, suppress))
		r.receive(settledCall(s.ID, request))
		r.receive(settledCall("unknown", suppress))
		r.Disconnected()
		r.Connected(2)
		got := r.one().GetSubscribe()
		if roles := got.GetCall().GetSubscribe().GetSuppressedRoles(); !slices.Equal(roles, []string{"b"}) || len(got.GetRequests()) != 1 {
			t.Fatalf("the gateway resubscribed with %v, want role \"b\" suppressed and one request", got)
		}
	})
}

func settledCall(session string, call *scheduler.Call) *protocol.MasterToGateway {
	return &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Settled{Settled: &protocol.Settled{SessionId: &session, Call: call}}}
}
