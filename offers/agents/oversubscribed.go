package agents

import (
	"slices"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// UpdateRevocable handles an agent's report of its total revocable resources.
func (m *Lifecycle) UpdateRevocable(a *cluster.Agent, msg *protocol.Oversubscribed) {
	a.AcceptsIdleGuarantees = msg.GetAcceptsIdleGuarantees()
	total, err := parseRevocable(msg.GetTotal())
	if err != nil || total.Equal(a.Revocable) {
		return // ignore an invalid or unchanged estimate
	}
	a.Revocable = total
	m.updateRevocable(a)
}

// SetIdleGuarantees sets how much of an agent's unused resources is also offered as revocable.
func (m *Lifecycle) SetIdleGuarantees(a *cluster.Agent, idle resource.Quantities) {
	if idle.Equal(a.IdleGuarantees.Quantities()) {
		return
	}
	a.IdleGuarantees = idle.AsRevocable()
	m.Allocator.UpdateAgent(m.Now, a.ID, a.Options())
	m.updateRevocable(a)
}

// parseRevocable parses the resources that an agent reports as oversubscribed, and returns only the revocable
// resources.
func parseRevocable(rs []*mesos.Resource) (resource.Set, error) {
	total, err := resource.FromProto(rs)
	return total.Unallocate().Revocable(), err
}

// updateRevocable applies a change of an agent's revocable total. If tasks and offers hold more than the new total, it
// rescinds offers, newest first, until the rest fits. Offers without revocable resources are not rescinded.
//
// Mesos rescinds all offers with revocable resources, even if the total grows: src/master/master.cpp,
// Master::updateSlave.
func (m *Lifecycle) updateRevocable(a *cluster.Agent) {
	excess := m.Allocator.UpdateRevocable(m.Now, a.ID, a.Revocable.Add(a.IdleGuarantees))
	for _, o := range slices.Backward(a.SortedOffers()) {
		rest := excess.Sub(o.Resources.Unallocate().Revocable())
		if rest.Equal(excess) {
			continue // rescinding this offer would not reduce the excess
		}
		m.RescindOffer(o, nil)
		excess = rest
	}
	m.Dirty.MarkAgent(a)
}
