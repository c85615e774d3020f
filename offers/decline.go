package offers

import (
	"muster/offers/cluster"
	"muster/offers/mesos/scheduler"
)

// decline handles a DECLINE call. It ignores unknown offer IDs.
func (m *Master) decline(f *cluster.Framework, call *scheduler.Call_Decline) {
	refuse := cluster.Refusal(call.GetFilters())
	for _, id := range call.GetOfferIds() {
		if o := f.Offers[id.GetValue()]; o != nil {
			m.Discard(o, refuse)
			m.OfferAnswered(f)
		}
	}
}
