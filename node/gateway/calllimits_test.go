package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// flood makes n calls for a stream and returns how many were forwarded.
func (r *rig) flood(n int, stream, framework, principal string) int {
	r.t.Helper()
	for range n {
		go func() {
			_, _ = r.Call(r.t.Context(), principal, &stream, callOf(framework, scheduler.Call_REVIVE)) // the leader never responds
		}()
	}
	synctest.Wait()
	return len(r.up.take())
}

// known reports whether the gateway marks a call's stream as verified.
func (r *rig) known(stream, framework, principal string) bool {
	r.t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = r.Call(r.t.Context(), principal, &stream, callOf(framework, scheduler.Call_REVIVE)) // the test rejects this call below
	}()
	c := r.one().GetCall()
	r.reply(c.GetCallId(), 403, "")
	<-done
	return c.GetKnown()
}

func TestFloodUsesUpItsOwnPermitsOnly(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		noisy, quiet := r.session("noisy"), r.session("quiet")
		if sent := r.flood(2*maxCalls, noisy.ID, "noisy", ""); sent != maxCalls {
			t.Errorf("the gateway forwarded %d calls from the flooding framework, want %d", sent, maxCalls)
		}
		// A client that knows only a framework's ID must not be able to use up that framework's concurrency limit.
		if sent := r.flood(maxCalls, "made up", "quiet", ""); sent != maxCalls {
			t.Errorf("the gateway forwarded %d calls for an unknown stream, want %d", sent, maxCalls)
		}
		if sent := r.flood(maxCalls, "another", "quiet", ""); sent != 0 {
			t.Errorf("the gateway forwarded %d calls for a second unknown stream, want 0", sent)
		}
		if sent := r.flood(2*maxCalls, quiet.ID, "quiet", "mallory"); sent != maxCalls {
			t.Errorf("the gateway forwarded %d calls from another principal, want %d", sent, maxCalls)
		}
		r.stream = &quiet.ID
		r.done(callOf("quiet", scheduler.Call_REVIVE), 202)
		if n := r.Counts().Throttled; n != 3*maxCalls {
			t.Errorf("the gateway throttled %d calls, want %d", n, 3*maxCalls)
		}
		r.Disconnected()
	})
}

// TestLargeCallsTakeSeveralPermits checks that large calls count more against the concurrency limit, because they
// occupy the gateway's memory while there is no leader.
func TestLargeCallsTakeSeveralPermits(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.session("F")
		r.Disconnected()
		call := callOf("F", scheduler.Call_MESSAGE)
		call.Message = &scheduler.Call_Message{Data: make([]byte, 15<<20)}
		refused := 0
		for range 10 {
			got := r.call(call)
			synctest.Wait()
			select {
			case a := <-got:
				if a.reply.Code == http.StatusTooManyRequests {
					refused++
				}
			default:
			}
		}
		if refused != 6 {
			t.Errorf("rejected %d of ten 15 MB calls, want 6", refused)
		}
		time.Sleep(leaderWait)
		if synctest.Wait(); r.taken() != 0 {
			t.Errorf("%d call permits are still held, want all released", r.taken())
		}
	})
}

func TestRemoteStreamIsVerifiedByFirstAcceptedCall(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.stream = new("s")
		r.done(callOf("F", scheduler.Call_REVIVE), 403)
		if r.known("s", "F", "") {
			t.Error("the stream is marked as verified before the leader accepted any of its calls, want it unverified")
		}
		r.done(callOf("F", scheduler.Call_REVIVE), 202)
		if !r.known("s", "F", "") {
			t.Error("the stream is not marked as verified after the leader accepted its call, want it verified")
		}
		if r.known("s", "G", "") || r.known("s", "F", "p") || r.known("t", "F", "") {
			t.Error("a different stream, framework or principal is marked as verified, want only the one whose call " +
				"was accepted")
		}
		for i := range 2 * verifiedStreams {
			r.verified.Add(verified{fmt.Sprint(i), owner{"F", ""}}, verifiedStreams)
		}
		if n := len(slices.Collect(r.verified.All())); n > 2*verifiedStreams || r.known("s", "F", "") {
			t.Errorf("%d verified streams are cached, want at most %d and the oldest evicted", n, 2*verifiedStreams)
		}
	})
}

func TestUrgentCallsHaveHigherLimit(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F")
		for range maxCalls {
			r.call(callOf("F", scheduler.Call_REVIVE))
		}
		synctest.Wait()
		got := <-r.call(callOf("F", scheduler.Call_KILL))
		if got.reply.Code != http.StatusTooManyRequests || got.reply.RetryAfter != 1 {
			t.Fatalf("call over the limit: got %+v, want 429", got)
		}
		sent := r.up.take()
		if len(sent) != maxCalls {
			t.Fatalf("the gateway forwarded %d calls, want %d", len(sent), maxCalls)
		}
		r.done(callOf("F", scheduler.Call_ACKNOWLEDGE), 202)
		r.reply(sent[0].GetCall().GetCallId(), 202, "")
		r.done(callOf("F", scheduler.Call_KILL), 202)
		r.Disconnected()
		if left := r.taken(); left != 0 {
			t.Fatalf("%d call permits are still held, want all released", left)
		}
		r.Close(s, nil)
	})
}

func TestSubscribersAndOperatorsAreBounded(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		ctx, cancel := context.WithCancel(t.Context())
		for range maxCalls {
			go func() { _, _ = r.Subscribe(ctx, "p", subscribeCall("")) }() // blocks until ctx is canceled
			go func() { _, _ = r.OperatorCall(ctx, "p", &protocol.Operate{}) }()
		}
		synctest.Wait()
		if _, err := r.Subscribe(ctx, "p", subscribeCall("")); !errors.Is(err, ErrTooManyCalls) {
			t.Errorf("SUBSCRIBE over the limit: got %v, want ErrTooManyCalls", err)
		}
		for _, ask := range []func() (Reply, error){
			func() (Reply, error) { return r.OperatorCall(ctx, "p", &protocol.Operate{}) },
			func() (Reply, error) { return r.Explain(ctx, &protocol.Explain{Principal: new("p")}) },
		} {
			if reply, err := ask(); err != nil || reply.Code != http.StatusTooManyRequests || reply.RetryAfter != 1 {
				t.Errorf("operator call over the limit: got %+v, %v, want 429", reply, err)
			}
		}
		r.up.take()
		got := r.subscribe(subscribeCall("")) // uses another principal
		r.event(r.one().GetSubscribe().GetSessionId(), subscribedEvent("F"))
		if b := <-got; b.err != nil {
			t.Errorf("another principal's call failed: %v", b.err)
		}
		cancel()
		synctest.Wait()
		r.Disconnected()
		if left := r.taken(); left != 0 {
			t.Errorf("%d call permits are still held, want all released", left)
		}
	})
}

func TestCallWithoutLeaderReleasesPermit(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		got := r.call(callOf("F", scheduler.Call_REVIVE))
		synctest.Wait()
		if r.taken() != 1 {
			t.Fatalf("a call that waits for a leader holds %d permits, want 1", r.taken())
		}
		a := <-got
		if left := r.taken(); a.err == nil || left != 0 {
			t.Fatalf("the call without a leader returned %+v with %d permits still held, want an error and 0 permits",
				a, left)
		}
	})
}

// taken returns the number of clients (limit keys) that have calls in flight.
func (r *rig) taken() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.limits)
}

// TestLeaderRetryAfterIsForwarded checks that the leader's Retry-After is passed on with a 429.
func TestLeaderRetryAfterIsForwarded(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F")
		got := r.call(callOf("F", scheduler.Call_REVIVE))
		id := r.one().GetCall().GetCallId()
		r.receive(&protocol.MasterToGateway{Message: &protocol.MasterToGateway_Reply{Reply: &protocol.Reply{
			CallId: &id, Code: proto.Uint32(429), RetryAfter: proto.Uint32(7), Message: new("slowly")}}})
		if a := <-got; a.reply.Code != 429 || a.reply.RetryAfter != 7 || a.reply.Message != "slowly" {
			t.Errorf("the call returned %+v, want the leader's 429 reply with Retry-After 7", a)
		}
		if n := r.Counts().Throttled; n != 1 {
			t.Errorf("the gateway counted %d throttled calls, want 1", n)
		}
		r.Close(s, nil)
		synctest.Sleep(time.Second)
	})
}
