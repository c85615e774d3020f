package link

import (
	"context"
	"errors"
	"testing"

	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func TestQueueEnforcesCapacity(t *testing.T) {
	q := newQueue[int](3)
	for i := range 3 {
		if err := q.push(i); err != nil {
			t.Fatal(err)
		}
	}
	if err := q.push(3); !errors.Is(err, ErrSlowPeer) {
		t.Fatalf("push to a full queue: got %v, want ErrSlow", err)
	}
	if err := q.push(4); !errors.Is(err, ErrClosed) {
		t.Fatalf("push after an overflow: got %v, want ErrClosed", err)
	}
	for i := range 3 {
		if v, err := q.pop(t.Context()); v != i || err != nil {
			t.Fatalf("pop() = %d, %v; want %d, nil", v, err, i)
		}
	}
	if _, err := q.pop(t.Context()); !errors.Is(err, ErrSlowPeer) {
		t.Fatalf("pop after the last item: got %v, want ErrSlow", err)
	}
}

func TestQueueKeepsOrderOverManyItems(t *testing.T) {
	q := newQueue[int](10_000)
	next := 0
	for i := range 20_000 {
		if err := q.push(i); err != nil {
			t.Fatal(err)
		}
		if i%3 == 2 { // consume two out of every three items
			for range 2 {
				if v, err := q.pop(t.Context()); v != next || err != nil {
					t.Fatalf("pop: %d, %v, want %d", v, err, next)
				}
				next++
			}
		}
	}
	q.close()
	for {
		v, err := q.pop(t.Context())
		if errors.Is(err, ErrClosed) {
			break
		}
		if v != next {
			t.Fatalf("pop: %d, want %d", v, next)
		}
		next++
	}
	if next != 20_000 {
		t.Fatalf("popped %d items, want 20000", next)
	}
	if q.items != nil {
		t.Fatal("expected an empty queue to release its buffer, but it is still allocated")
	}
}

func TestPopEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	why := errors.New("enough")
	cancel(why)
	if _, err := newQueue[int](1).pop(ctx); !errors.Is(err, why) {
		t.Fatalf("pop() returned %v, want the context's cause", err)
	}
}

// TestQueuedFrameworkMessagesAreLimited floods a link with framework or executor messages. Those beyond the limit are
// dropped, and the link stays open.
func TestQueuedFrameworkMessagesAreLimited(t *testing.T) {
	data := make([]byte, 1<<20)
	t.Run("to an agent", func(t *testing.T) {
		testMessagesThatWait(t, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_FrameworkMessage{FrameworkMessage: &protocol.FrameworkMessage{Data: data}}}, &protocol.MasterToAgent{})
	})
	t.Run("to a gateway", func(t *testing.T) {
		event := &scheduler.Event{Message: &scheduler.Event_Message{Data: data}}
		testMessagesThatWait(t, &protocol.MasterToGateway{Message: &protocol.MasterToGateway_Event{Event: &protocol.Event{Event: event}}}, &protocol.MasterToGateway{})
	})
}

func testMessagesThatWait[M any](t *testing.T, message, other M) {
	q := newQueue[M](queueSize)
	for range 2 {
		taken := 0
		for range 1000 {
			switch err := q.push(message); {
			case err == nil:
				taken++
			case !errors.Is(err, ErrFull):
				t.Fatal(err)
			}
		}
		if taken != maxMessages>>20 {
			t.Errorf("the queue accepted %d MB of messages, want %d MB", taken, maxMessages>>20)
		}
		if err := q.push(other); err != nil {
			t.Errorf("pushing another message failed: %v", err)
		}
		for range taken + 1 {
			if _, err := q.pop(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}
