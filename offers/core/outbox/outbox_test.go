package outbox

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func event(t scheduler.Event_Type) Item { return Item{Event: &scheduler.Event{Type: t.Enum()}} }

func reconcileItem(task string) Item {
	return Item{Requested: &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: new(task)}}}
}

func TestPutSendsQueuesOrRejects(t *testing.T) {
	message := Item{Event: &scheduler.Event{Type: scheduler.Event_MESSAGE.Enum(), Message: &scheduler.Event_Message{Data: make([]byte, 200*FairShareSize)}}}
	for _, c := range []struct {
		name  string
		paced bool
		ready bool
		have  int // number of items already queued
		item  Item
		want  PutResult
	}{
		{"its stream is ready", false, true, 0, reconcileItem("t"), Send},
		{"its gateway is away", false, false, 0, reconcileItem("t"), Queued},
		{"others wait", true, true, 3, reconcileItem("t"), Queued},
		{"too many events are queued for the gateway", true, false, 10, reconcileItem("t"), Full},
		{"an active reader gets a higher limit", true, true, 10, reconcileItem("t"), Queued},
		{"too much is queued for a stalled reader", true, true, MaxSize, reconcileItem("t"), Full},
		{"a message is too large to queue", true, false, 3, message, Dropped},
	} {
		o := New(&TotalSize{}, c.paced)
		for range c.have {
			o.items = append(o.items, reconcileItem("before"))
			o.addWeight(1)
		}
		if c.have > 100 {
			o.sent = Window
		}
		if got := o.Put(c.item, c.ready, 10); got != c.want {
			t.Errorf("%s: %d, not %d", c.name, got, c.want)
		}
	}
}

func TestWindowLimitsUnreadEvents(t *testing.T) {
	o := New(&TotalSize{}, true)
	sent := 0
	for range 3 * Window {
		if o.Put(reconcileItem("t"), true, 0) == Send {
			o.RecordSent()
			sent++
		}
	}
	if sent != Window || o.Len() != 2*Window {
		t.Fatalf("the outbox sent %d events and queued %d, want %d and %d", sent, o.Len(), Window, 2*Window)
	}
	if !o.Read(10) || o.Read(10) {
		t.Error("a repeated progress report should have no effect")
	}
	for _, ok := o.Next(true); ok; _, ok = o.Next(true) {
		o.RecordSent()
		sent++
	}
	if sent != Window+10 {
		t.Errorf("the outbox sent %d events after 10 were read, want %d", sent, Window+10)
	}
}

// Under random operations, items must be dequeued in order, and TotalSize must equal the total weight of all outboxes.
func TestOutboxPreservesOrderAndTotalWeight(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	sum := &TotalSize{}
	boxes := []Outbox{New(sum, true), New(sum, false), New(sum, true)}
	last, put := make([]int, len(boxes)), 0
	for range 20_000 {
		k := r.IntN(len(boxes))
		o, ready := &boxes[k], r.IntN(3) > 0
		switch r.IntN(12) {
		case 0:
			o.DropOffers()
		case 1:
			o.ResetWindow(r.IntN(2) == 0)
		case 2, 3, 4, 5:
			if i, ok := o.Next(ready); ok && i.Requested != nil {
				n, err := strconv.Atoi(i.Requested.GetTaskId().GetValue())
				if err != nil || n <= last[k] {
					t.Fatalf("%d after %d: %v", n, last[k], err)
				}
				last[k] = n
			}
		case 6:
			o.Put(event(scheduler.Event_OFFERS), ready, 50)
		default:
			put++
			if o.Put(reconcileItem(strconv.Itoa(put)), ready, 50) == Send {
				last[k] = put
			}
		}
		want := 0
		for i := range boxes {
			for _, item := range boxes[i].items {
				want += item.weight()
			}
		}
		if sum.weight != want {
			t.Fatalf("the total weight of queued events is %d, want %d", sum.weight, want)
		}
	}
}
