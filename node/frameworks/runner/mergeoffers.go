package runner

import (
	"slices"
	"sync"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// maxMergedOffers limits the work of one event, as the leader does.
const maxMergedOffers = 1000

// offerMerger adds offers to an OFFERS event that is still queued. A Core visits all instances of a waiting service for
// each such event, and there is one event for each agent that registers. The events of one agent keep their order.
type offerMerger struct {
	mu     sync.Mutex
	open   *scheduler.Event // nil if no queued event accepts more offers
	agents map[string]bool  // the agents in open and in the events behind it
}

// merge must be called for every event. It reports whether e has been merged, and must therefore not be queued.
func (m *offerMerger) merge(e *scheduler.Event) (merged bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch offers := e.GetOffers().GetOffers(); {
	case len(offers) > 0:
		seen := func(o *mesos.Offer) bool { return m.agents[o.GetAgentId().GetValue()] }
		merged = m.open != nil && len(m.open.Offers.Offers)+len(offers) <= maxMergedOffers && !slices.ContainsFunc(offers, seen)
		if merged {
			m.open.Offers.Offers = append(m.open.Offers.Offers, offers...)
		} else {
			m.open, m.agents = e, map[string]bool{}
		}
		for _, o := range offers {
			m.agents[o.GetAgentId().GetValue()] = true
		}
	case m.open != nil && e.GetUpdate().GetStatus().GetAgentId() != nil:
		m.agents[e.GetUpdate().GetStatus().GetAgentId().GetValue()] = true
	default:
		m.open, m.agents = nil, nil
	}
	return merged
}

// seal ends the merging into e, so that the Core can read it.
func (m *offerMerger) seal(e *scheduler.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open == e {
		m.open, m.agents = nil, nil
	}
}
