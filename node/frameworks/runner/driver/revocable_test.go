package driver

import (
	"slices"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func TestRevocableCapabilityFollowsTheDemand(t *testing.T) {
	d, now := New("test", "store", [32]byte{}), time.Unix(1e9, 0)
	subscribe := func() { d.Handle(now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()}) }
	expect := func(when string, after time.Duration, waiting bool, want ...bool) {
		t.Helper()
		now = now.Add(after)
		d.WantRevocable(now, waiting)
		d.Tick(now, []string{"*"})
		var got []bool
		_, calls := d.TakeOutput()
		for _, c := range calls {
			if info := c.GetUpdateFramework().GetFrameworkInfo(); info != nil {
				got = append(got, slices.ContainsFunc(info.Capabilities, func(c *mesos.FrameworkInfo_Capability) bool {
					return c.GetType() == mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES
				}))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: declared %v, want %v", when, got, want)
		}
	}
	subscribe()
	expect("without demand", 0, false)
	expect("with demand", 0, true, true)
	expect("after a lost call", RetryInterval, true, true)
	subscribe()
	expect("in a new subscription", 0, true, true)
	d.Handle(now, &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{
		Offers: []*mesos.Offer{{Resources: []*mesos.Resource{{Revocable: &mesos.Resource_RevocableInfo{}}}}},
	}})
	expect("after an offer", RetryInterval, false)
	expect("long after the demand", revocableLinger, false, false)
}
