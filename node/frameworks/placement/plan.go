package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// NewMergedBatch is like NewBatch, for offers to one role that were collected from several events. It combines the
// offers of each agent.
func NewMergedBatch(now time.Time, offers []*mesos.Offer, random *rand.Rand) *Batch {
	byAgent := map[string]*Offer{}
	for _, received := range offers {
		o := newOffer(received)
		if earlier := byAgent[o.Node.Agent]; earlier != nil {
			o.free, o.mergedIDs = o.free.Add(earlier.free), append(earlier.mergedIDs, earlier.id)
			o.revocable = o.revocable.Add(earlier.revocable)
		}
		byAgent[o.Node.Agent] = o
	}
	return batchOf(now, byAgent, random)
}

// batchOf orders the offers by agent ID, so that repeated plans choose the same agents.
func batchOf(now time.Time, byAgent map[string]*Offer, random *rand.Rand) *Batch {
	b := &Batch{now: now, random: random}
	for position, agent := range slices.Sorted(maps.Keys(byAgent)) {
		byAgent[agent].position = position
		b.offers = append(b.offers, byAgent[agent])
	}
	b.byRoom = slices.SortedFunc(slices.Values(b.offers), compareRoom)
	return b
}

// Occupant is a running instance without ports or volumes.
type Occupant struct {
	Node *Node
	App  *definition.App
}

// AfterRelease returns a copy of a merged batch in which the given instances have released their resources to a role.
// The copy is only for planning.
func (b *Batch) AfterRelease(finished []Occupant, role string) *Batch {
	byAgent := b.copyOffers()
	for _, f := range finished {
		o := byAgent.on(f.Node, role)
		for _, n := range needs(f.App, false) {
			scalar, pool := withAmount(&mesos.Resource{Name: &n.name, Type: mesos.Value_SCALAR.Enum()}, n.milli), &o.free
			if f.App.Revocable {
				scalar.Revocable, pool = &mesos.Resource_RevocableInfo{}, &o.revocable
			}
			*pool = pool.Add(resource.Of(scalar).Allocate(o.Role))
		}
	}
	return batchOf(b.now, byAgent, b.random)
}

// WithMachines returns a copy of a merged batch that also has the free resources of the machines. The copy is only for
// planning.
func (b *Batch) WithMachines(machines []Machine, role string) *Batch {
	byAgent := b.copyOffers()
	for _, m := range machines {
		if free := m.free(); !m.closed && !free.Empty() {
			o := byAgent.on(m.node, role)
			o.free = o.free.Add(free.Allocate(role))
		}
	}
	return batchOf(b.now, byAgent, b.random)
}

type offersByAgent map[string]*Offer

func (b *Batch) copyOffers() offersByAgent {
	byAgent := make(offersByAgent, len(b.offers))
	for _, o := range b.offers {
		byAgent[o.Node.Agent] = new(*o)
	}
	return byAgent
}

// on returns the offer of a node. It adds an empty one if necessary.
func (all offersByAgent) on(node *Node, role string) *Offer {
	if all[node.Agent] == nil {
		all[node.Agent] = &Offer{Node: node, Role: role}
	}
	return all[node.Agent]
}

// Covers reports whether the sum of the offers has the named resources for count instances, regardless of the agents.
// Without names, it checks all resources.
func (b *Batch) Covers(a *definition.App, count int, names ...string) bool {
	for _, n := range needs(a, false) {
		sum := int64(0)
		for _, o := range b.offers {
			if a.Revocable {
				sum += o.revocable.Scalar(n.name)
			} else {
				sum += o.free.Scalar(n.name)
			}
		}
		if sum/int64(count) < n.milli && (len(names) == 0 || slices.Contains(names, n.name)) {
			return false
		}
	}
	return true
}

// A Plan holds the resources that some instances would take from a batch.
type Plan struct {
	Instances int
	ByAgent   map[string]resource.Set
}

// Plan places up to count instances on a merged batch as Choose would. It leaves the batch unchanged, but adds the
// instances to r.
func (b *Batch) Plan(r *Request, count int) Plan {
	trial, p := b.AfterRelease(nil, ""), Plan{ByAgent: map[string]resource.Set{}}
	for ; p.Instances < count; p.Instances++ {
		o := trial.Choose(r)
		if o == nil {
			break
		}
		trial.use(o, func() {
			used, ports := o.takeResources(r.App, new(Instance), nil, b.random)
			p.ByAgent[o.Node.Agent] = p.ByAgent[o.Node.Agent].Add(used).Add(ports)
		})
		r.Add(o.Node.Agent, o.Node.ConstraintValues(r.App.Constraints))
	}
	return p
}

// Used reports whether anything has been launched on the batch.
func (b *Batch) Used() bool {
	return slices.ContainsFunc(b.offers, func(o *Offer) bool { return len(o.allOperations()) > 0 })
}

// DeclineAndRequest returns a call that declines an unused batch, and requests offers for a plan in its place.
func (b *Batch) DeclineAndRequest(p Plan) *scheduler.Call {
	decline := &scheduler.Call_Decline{}
	for _, o := range b.offers {
		decline.OfferIds = append(append(decline.OfferIds, o.id), o.mergedIDs...)
	}
	for _, agent := range slices.Sorted(maps.Keys(p.ByAgent)) {
		decline.Exchange = append(decline.Exchange, &mesos.Request{
			AgentId: &mesos.AgentID{Value: &agent}, Resources: p.ByAgent[agent].Proto(),
		})
	}
	return &scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: decline}
}
