package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// declineSeconds is the filter duration for declined resources: the leader does not offer them again for this many
// seconds.
const declineSeconds = 5

// Batch holds the offers of one OFFERS event while instances are placed on them.
type Batch struct {
	now      time.Time
	random   *rand.Rand
	offers   []*Offer          // in the order received
	byRoom   []*Offer          // the same offers, sorted by free CPUs in descending order
	reserved map[string]*Offer // maps an instance ID to the offer that holds its reservation

	refuseSeconds float64
}

// NewBatch returns a Batch for the given offers. The argument random is used to pick host ports.
func NewBatch(now time.Time, offers []*mesos.Offer, random *rand.Rand) *Batch {
	b := &Batch{now: now, random: random, reserved: map[string]*Offer{}, refuseSeconds: declineSeconds}
	for position, received := range offers {
		o := newOffer(received)
		o.position = position
		b.offers = append(b.offers, o)
		for id := range o.reserved {
			b.reserved[id] = o
		}
	}
	b.byRoom = slices.SortedFunc(slices.Values(b.offers), compareRoom)
	return b
}

// Offers returns the offers in the order in which they were received.
func (b *Batch) Offers() []*Offer { return b.offers }

// Group returns the group whose needs a part of SplitByGroup is for, or "" if it is for all.
func (b *Batch) Group() string {
	if len(b.offers) == 0 {
		return ""
	}
	return b.offers[0].group
}

func compareRoom(o, p *Offer) int {
	return cmp.Or(cmp.Compare(p.free.Scalar("cpus"), o.free.Scalar("cpus")), cmp.Compare(o.position, p.position))
}

// Choose returns the best offer for a new instance, or nil if no offer is suitable. It ranks agents by these criteria,
// in order: fewest recent failures, no eviction, fewest instances of the same definition, location in the home region,
// and most free CPUs. Volumes stay where they are created, so spreading them comes before avoiding an eviction.
func (b *Batch) Choose(r *Request) *Offer {
	needed := needs(r.App, true)
	cpus, mem := needed[0].milli, needed[1].milli
	if r.App.Revocable {
		cpus, mem = 0, 0 // the shortcuts below consider only non-revocable resources
	}
	resident := r.App.IsResident()
	var best *Offer
	var bestRank rank
	budget, explained := r.MaxRefusals, false
	for _, o := range b.byRoom {
		if budget <= 0 && (explained || best != nil) && o.free.Scalar("cpus") < cpus {
			break // the remaining offers have even fewer free CPUs
		}
		rank := r.rank(b.now, o.Node)
		if resident {
			rank.replicas = rank.instances
		}
		if !r.App.Revocable && o.wouldEvict(needed) {
			rank.evicts = 1
		}
		if best != nil && rank.compare(bestRank) >= 0 || budget <= 0 && explained && o.free.Scalar("mem") < mem {
			continue
		}
		if refusal := o.check(b.now, r); refusal.Reason != "" {
			if (budget > 0 || !explained && refusal.IsShortage()) && r.refuse(b.now, o.Node, refusal) {
				budget, explained = budget-1, explained || refusal.IsShortage()
			}
			continue
		}
		if best, bestRank = o, rank; rank.compare(r.bestPossible) <= 0 {
			break
		}
	}
	if best == nil {
		return nil
	}
	if r.awaitsBetterAgent(b.now, bestRank.failures) {
		r.refuse(b.now, best.Node, Refusal{
			Reason: UnfulfilledConstraint, Text: "tasks failed there recently; waiting for an offer from another node",
		})
		return nil
	}
	// Cache the best rank only for apps without constraints. If an app has constraints, placing one instance can make
	// other offers suitable.
	if len(r.App.Constraints) == 0 {
		r.bestPossible = bestRank
	}
	return best
}

// Fits reports whether a new instance can be launched on the given offer. If not, it records the reason in r.
func (b *Batch) Fits(r *Request, o *Offer) bool {
	refusal := o.check(b.now, r)
	if refusal.Reason != "" {
		r.refuse(b.now, o.Node, refusal)
	}
	return refusal.Reason == ""
}

// Launch plans a new instance on an offer that Choose or Fits accepted.
// An error means that no task can be built from the definition; the offer is then unchanged.
func (b *Batch) Launch(r *Request, o *Offer, i *Instance) error {
	var err error
	b.use(o, func() { err = o.launch(r.App, i, b.random) })
	if err == nil {
		delete(r.Refusals, o.Node.Agent)
		r.Add(o.Node.Agent, o.Node.ConstraintValues(r.App.Constraints))
	}
	return err
}

// use runs the function consume, which takes resources from an offer, and then restores the order of b.byRoom.
func (b *Batch) use(o *Offer, consume func()) {
	from, _ := slices.BinarySearchFunc(b.byRoom, o, compareRoom)
	consume()
	passed, _ := slices.BinarySearchFunc(b.byRoom[from+1:], o, compareRoom)
	copy(b.byRoom[from:], b.byRoom[from+1:from+1+passed])
	b.byRoom[from+passed] = o
}

// RefuseFor sets how long the leader does not offer the unused resources again.
func (b *Batch) RefuseFor(d time.Duration) { b.refuseSeconds = d.Seconds() }

// Calls returns the calls that accept the used offers and decline the others.
func (b *Batch) Calls() (calls []*scheduler.Call) {
	filters := &mesos.Filters{RefuseSeconds: proto.Float64(b.refuseSeconds)}
	var unused []*mesos.OfferID
	for _, o := range b.offers {
		operations, ids := o.allOperations(), append([]*mesos.OfferID{o.id}, o.mergedIDs...)
		if len(operations) == 0 {
			unused = append(unused, ids...)
			continue
		}
		calls = append(calls, &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
			OfferIds: ids, Filters: filters, Operations: operations,
		}})
	}
	if len(unused) > 0 {
		calls = append(calls, &scheduler.Call{
			Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: unused, Filters: filters},
		})
	}
	return calls
}
