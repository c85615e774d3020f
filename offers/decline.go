package offers

import (
	"muster/offers/cluster"
	"muster/offers/mesos/scheduler"
)

// decline takes in that a framework does not want its offers. Unknown ones are ignored.
func (m *Master) decline(f *cluster.Framework, call *scheduler.Call_Decline) {
	refuse := cluster.Refusal(call.GetFilters())
	for _, id := range call.GetOfferIds() {
		if o := f.Offers[id.GetValue()]; o != nil {
			m.Discard(o, refuse)
			m.OfferAnswered(f)
		}
	}
}
