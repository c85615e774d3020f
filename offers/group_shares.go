package offers

import (
	"maps"
	"slices"
	"time"

	"muster/offers/allocator"
	"muster/offers/core/cluster"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
	"muster/offers/tenant"
)

// setTenants replaces the tenants, and passes their weights and usage to the allocator.
func (m *Master) setTenants(next tenant.Directory) {
	before := m.Tenants
	m.Tenants = next
	for id := range before.Settings {
		m.Allocator.SetWeight(m.Now, id, next.Settings[id].ShareWeight())
	}
	for id, s := range next.Settings {
		m.Allocator.SetWeight(m.Now, id, s.ShareWeight())
	}
	sameKeys := maps.EqualFunc(before.Settings, next.Settings, func(_, _ tenant.Settings) bool { return true })
	if !sameKeys || !slices.Equal(before.Tenants, next.Tenants) {
		m.RecountShares()
	}
}

// Shares returns the current shares of the groups and top-level roles.
func (m *Master) Shares() allocator.Competitors { return m.Allocator.Shares() }

// setNeeds replaces the needs of a built-in scheduler.
func (m *Master) setNeeds(f *cluster.Framework, list []*scheduler.Call_Request_Need) {
	var needs []allocator.Need
	for _, n := range list {
		needs = append(needs, allocator.Need{
			Role: n.GetRole(), Group: n.GetGroup(), Resources: resource.Of(n.GetResources()...).Quantities(),
			Tasks: int(n.GetTasks()), Backlog: int(n.GetBacklog()), OnePerAgent: n.GetOnePerAgent(),
			Agents: n.GetAgentIds(),
		})
	}
	m.Allocator.SetNeeds(m.Now, f.ID, needs)
}

// A group's framework may keep an offer for offerGrace while other work waits for those resources. It then loses the
// offer, and is not offered the agent again for rescindedFilter.
const offerGrace, rescindedFilter = 2 * time.Second, 5 * time.Second

// watchGroupOffers checks the offers of the groups' frameworks every second, for as long as there are any.
func (m *Master) watchGroupOffers() {
	if m.groupOffers != nil {
		return
	}
	m.groupOffers = m.After(time.Second, func() {
		m.groupOffers = nil
		if m.rescindNeededOffers() {
			m.watchGroupOffers()
		}
	})
}

// rescindNeededOffers takes back the offers that groups' frameworks have kept although other work waits for them. It
// reports whether such frameworks still have offers.
func (m *Master) rescindNeededOffers() (remaining bool) {
	asked, since := m.lastUnmetDemand(), m.Now.Add(-offerGrace)
	for _, group := range cluster.SortedKeys(m.GroupFrameworks) {
		for _, f := range slices.SortedFunc(maps.Keys(m.GroupFrameworks[group]), cluster.CompareFrameworks) {
			for _, o := range m.neededOffers(f, since, asked) {
				if !f.Ignoring.After(since) && m.Config.OfferTimeout > 0 {
					m.MarkUnresponsive(f)
				}
				m.RescindOffer(o, new(rescindedFilter))
			}
			remaining = remaining || len(f.Offers) > 0
		}
	}
	return remaining
}

// neededOffers returns the offers that a framework has had since the given time, and that other work waits for. A
// framework that has asked for offers without naming a size waits for all that were made before it asked.
func (m *Master) neededOffers(f *cluster.Framework, since, asked time.Time) []*cluster.Offer {
	old, byAgent := map[string]*cluster.Offer{}, map[string]resource.Set{}
	for id, o := range f.Offers {
		if !o.Created.After(since) {
			old[id], byAgent[o.Agent.ID] = o, byAgent[o.Agent.ID].Add(o.Resources)
		}
	}
	return slices.DeleteFunc(cluster.SortOffers(old), func(o *cluster.Offer) bool {
		return o.Created.After(asked) && !m.Allocator.IsNeeded(f.ID, o.Agent.ID, byAgent[o.Agent.ID])
	})
}
