package agents

import (
	"slices"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// Oversubscribed handles an agent's report of its total revocable resources.
func (m *Lifecycle) Oversubscribed(a *cluster.Agent, msg *protocol.Oversubscribed) {
	total, err := parseRevocable(msg.GetTotal())
	if err != nil || total.Equal(a.Revocable) {
		return // ignore an invalid or unchanged estimate
	}
	m.setRevocable(a, total)
}

// parseRevocable parses the resources that an agent reports as oversubscribed, and returns only the revocable
// resources.
func parseRevocable(rs []*mesos.Resource) (resource.Set, error) {
	total, err := resource.FromProto(rs)
	return total.Unallocate().Revocable(), err
}

// setRevocable sets an agent's total revocable resources. If tasks and offers hold more than the new total, it rescinds
// offers, newest first, until the rest fits. Offers without revocable resources are not rescinded.
//
// Mesos rescinds all offers with revocable resources, even if the total grows: src/master/master.cpp,
// Master::updateSlave.
func (m *Lifecycle) setRevocable(a *cluster.Agent, total resource.Set) {
	a.Revocable = total
	excess := m.Allocator.UpdateRevocable(m.Now, a.ID, total)
	for _, o := range slices.Backward(a.SortedOffers()) {
		rest := excess.Sub(o.Resources.Unallocate().Revocable())
		if rest.Equal(excess) {
			continue // rescinding this offer would not reduce the excess
		}
		m.Rescind(o, nil)
		excess = rest
	}
	m.Dirty.Agent(a)
}
