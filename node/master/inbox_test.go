package master

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"muster/offers"
	"muster/offers/protocol"
)

func call(id uint64, session string, known bool) *protocol.GatewayToMaster {
	return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
		CallId: new(id), SessionId: new(session), Known: new(known)}}}
}

func closed(session string) *protocol.GatewayToMaster {
	return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{Closed: &protocol.Closed{SessionId: new(session)}}}
}

func operate() *protocol.GatewayToMaster {
	return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{Operate: &protocol.Operate{}}}
}

// filling is a test helper that adds messages to an inbox.
type filling struct {
	*inbox
	t     *testing.T
	slots map[offers.Link]chan struct{}
}

func newFilling(t *testing.T) *filling {
	return &filling{newInbox(), t, map[offers.Link]chan struct{}{}}
}

func (f *filling) enqueue(l offers.Link, messages ...*protocol.GatewayToMaster) {
	f.t.Helper()
	if f.slots[l] == nil {
		f.slots[l] = make(chan struct{}, gatewayInputs)
	}
	for _, m := range messages {
		must(f.t, f.fromGateway(f.t.Context(), offers.FromGateway{Link: l, Message: m}, f.slots[l]))
	}
}

// order drains the inbox and describes the inputs in the order in which the core gets them.
func (f *filling) order() (out []string) {
	for in := f.next(); in != nil; in = f.next() {
		switch in := in.(type) {
		case offers.FromGateway:
			switch m := in.Message.GetMessage().(type) {
			case *protocol.GatewayToMaster_Call:
				out = append(out, fmt.Sprintf("%s/%d", m.Call.GetSessionId(), m.Call.GetCallId()))
			case *protocol.GatewayToMaster_Closed:
				out = append(out, "end of "+m.Closed.GetSessionId())
			case *protocol.GatewayToMaster_Operate:
				out = append(out, "operator")
			}
		case offers.FromAgent:
			out = append(out, fmt.Sprintf("agent %d", in.Link))
		default:
			out = append(out, fmt.Sprintf("%T", in))
		}
	}
	return out
}

func TestQuietFrameworkWaitsForOneCallOfEachOther(t *testing.T) {
	f := newFilling(t)
	for i := range uint64(5000) {
		f.enqueue(1, call(i, "noisy", true))
		f.enqueue(2, call(i, fmt.Sprintf("made up %d", i), false))
	}
	for range agentInputs {
		must(t, f.fromAgent(t.Context(), offers.FromAgent{Link: 3}))
	}
	f.enqueue(1, call(1, "quiet", true))
	// At most five inputs may come before the quiet framework's call. Two are calls: one from the noisy framework and
	// one from gateway 2's unverified streams. The other three are agent inputs, which alternate with calls.
	if at := slices.Index(f.order(), "quiet/1"); at > 5 {
		t.Errorf("the quiet framework's input waited for %d steps, want at most 5", at)
	}
}

func TestInboxPreservesOrderWithinLane(t *testing.T) {
	f := newFilling(t)
	f.enqueue(1, call(1, "a", true), call(2, "a", true), call(3, "a", true), operate(), operate())
	f.enqueue(2, call(4, "a", true), call(1, "b", true), call(1, "x", false), call(1, "y", false))
	must(t, f.fromAgent(t.Context(), offers.FromAgent{Link: 7}))
	must(t, f.fromAgent(t.Context(), offers.AgentDisconnected{Link: 7}))
	f.enqueue(1, closed("a"), closed("c"))
	f.gateway(offers.GatewayDisconnected{Link: 9})
	want := []string{
		"offers.GatewayDisconnected",
		"a/1", "agent 7", "operator", "offers.AgentDisconnected", "b/1", "x/1", "end of c",
		"a/2", "operator", "y/1", "a/3", "a/4", "end of a",
	}
	if got := f.order(); !slices.Equal(got, want) {
		t.Errorf("inputs were delivered in the order %q, want %q", got, want)
	}
	if len(f.lanes) > 0 {
		t.Errorf("the empty inbox still has %d queues, want 0", len(f.lanes))
	}
}

func TestFullInboxBlocksOnlyItsOwnLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFilling(t)
		for i := range uint64(gatewayInputs) {
			f.enqueue(1, call(i, "s", true))
		}
		ctx, cancel := context.WithCancel(t.Context())
		var first, second error
		room := f.slots[1]
		go func() {
			first = f.fromGateway(ctx, offers.FromGateway{Link: 1, Message: operate()}, room)
			second = f.fromGateway(ctx, offers.FromGateway{Link: 1, Message: operate()}, room)
		}()
		f.enqueue(2, operate())
		must(t, f.fromAgent(t.Context(), offers.FromAgent{Link: 3}))
		synctest.Wait()
		if n := len(room); n != gatewayInputs || len(f.lanes) != 2 {
			t.Fatalf("the inbox holds %d inputs in %d queues, want %d inputs in 2 queues",
				n, len(f.lanes), gatewayInputs)
		}
		f.next() // frees one slot
		synctest.Wait()
		cancel()
		synctest.Wait()
		if first != nil || !errors.Is(second, errTermEnded) {
			t.Errorf("the two inputs returned %v and %v, want nil and errTermEnded", first, second)
		}
	})
}
