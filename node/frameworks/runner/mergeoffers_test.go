package runner

import (
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func TestQueuedOffersAreMergedInTheOrderOfEachAgent(t *testing.T) {
	offer := func(agent string) *scheduler.Event {
		return &scheduler.Event{Offers: &scheduler.Event_Offers{Offers: []*mesos.Offer{{AgentId: &mesos.AgentID{Value: &agent}}}}}
	}
	update := func(agent string) *scheduler.Event {
		return &scheduler.Event{Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{AgentId: &mesos.AgentID{Value: &agent}}}}
	}
	for name, c := range map[string]struct {
		between *scheduler.Event // nil if the Core takes the first event
		merged  bool
		offers  int
	}{
		"update of another agent":  {update("c"), true, 2},
		"update of the same agent": {update("b"), false, 1},
		"offer of the same agent":  {offer("b"), false, 2},
		"rescind":                  {&scheduler.Event{Rescind: &scheduler.Event_Rescind{}}, false, 1},
		"already handled":          {nil, false, 1},
	} {
		var m offerMerger
		first := offer("a")
		if m.merge(first); c.between == nil {
			m.seal(first)
		} else {
			m.merge(c.between)
		}
		if merged := m.merge(offer("b")); merged != c.merged || len(first.Offers.Offers) != c.offers {
			t.Errorf("%s: merged = %t with %d offers, want %t and %d", name, merged, len(first.Offers.Offers), c.merged, c.offers)
		}
	}
}
