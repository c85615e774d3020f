package gateway

import (
	"slices"

	"muster/offers/mesos"
	"muster/offers/recent"
)

// offersKept is the minimum number of offers that are tracked per session.
const offersKept = 50_000

// outstanding is the set of offers that a session has received and not used, as far as its gateway knows. It evicts the
// oldest entries, so its size is bounded regardless of how many offers the leader sends.
type outstanding struct{ ids recent.Set[string] }

func (o *outstanding) add(id string) { o.ids.Add(id, offersKept) }

func (o *outstanding) remove(id string) { o.ids.Remove(id) }

func (o *outstanding) used(ids []*mesos.OfferID) {
	for _, id := range ids {
		o.remove(id.GetValue())
	}
}

func (o *outstanding) all() []string { return slices.Sorted(o.ids.All()) }
