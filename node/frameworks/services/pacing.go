package services

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Fifty global services on 2,000 nodes are 100,000 launches on one batch of offers. Planning them in one Tick would
// delay restarts and reads, and their offers would expire before the nodes were ready for them. The scheduler therefore
// holds the offers, and uses them as the earlier launches are confirmed.
const (
	maxLaunchesPerTick = 1000
	maxPendingLaunches = 4000
	maxUnpacedStarts   = 16 // a global service that waits for so few nodes is not part of a rollout

	// After this time, other services may use the held offers, and the rest is declined for the other frameworks.
	maxOfferHold = 30 * time.Second
	// maxWantedHold applies instead while a service waits for the offers of all nodes.
	maxWantedHold = 5 * time.Second
)

// offerQueue holds the offers that have been neither used nor declined.
type offerQueue struct {
	list      []*mesos.Offer
	heldSince time.Time // zero unless a Tick has left offers in the list
	due       time.Time // when a Tick has to look at them again
}

// take removes and returns all offers of some agents. A placement could misread a part of an agent's offers.
func (q *offerQueue) take(agents map[string]bool) (taken []*mesos.Offer) {
	if len(agents) == 0 {
		return nil
	}
	q.list = slices.DeleteFunc(q.list, func(o *mesos.Offer) bool {
		matches := agents[o.GetAgentId().GetValue()]
		if matches {
			taken = append(taken, o)
		}
		return matches
	})
	return taken
}

// firstAgents returns the agents of the n oldest offers.
func (q *offerQueue) firstAgents(n int) (agents map[string]bool) {
	for _, o := range q.list[:min(n, len(q.list))] {
		setKey(&agents, o.GetAgentId().GetValue(), true)
	}
	return agents
}

// placeOffers starts tasks on the queued offers, or on some of them during a large rollout of global services.
func (s *Scheduler) placeOffers(now time.Time) {
	q := &s.offers
	launches := s.countPacedLaunches(len(q.list))
	hasRoom := s.driver.PendingLaunches() < maxPendingLaunches
	if launches == 0 || (hasRoom && launches <= maxLaunchesPerTick) {
		s.placeByGroup(now, q.list, true)
		*q = offerQueue{}
		return
	}

	// Restarts go first. The rollout would take the resources that a failed instance has just freed.
	portion := max(1, len(q.list)*maxLaunchesPerTick/launches)
	s.placeByGroup(now, q.take(s.namedAgents()), false)

	if q.heldSince.IsZero() || q.heldSince.After(now) {
		q.heldSince = now
	}
	release := q.heldSince.Add(maxOfferHold)
	if len(s.demand.Roles()) > 0 {
		release = q.heldSince.Add(maxWantedHold)
	}

	if hasRoom {
		s.placeByGroup(now, q.take(q.firstAgents(portion)), true)
		q.due = now
	} else {
		s.lastPaced = now
		q.due = release
	}

	if len(q.list) == 0 || !now.Before(release) {
		s.placeByGroup(now, q.list, false)
		*q = offerQueue{}
	}
}

func (sv *Service) isPaced() bool { return sv.global != nil && sv.starts() > maxUnpacedStarts }

// countPacedLaunches returns how many tasks of paced services may start on the given number of offers.
func (s *Scheduler) countPacedLaunches(offers int) (n int) {
	if offers == 0 {
		return 0
	}
	for id := range s.globals {
		if sv := s.starting[id]; sv != nil && sv.isPaced() {
			n += min(sv.starts(), offers)
		}
	}
	return n
}

// namedAgents returns the agents whose offers the services that are not paced have requested.
func (s *Scheduler) namedAgents() (agents map[string]bool) {
	for _, sv := range s.starting {
		for w := range sv.wants {
			setKey(&agents, w.Agent, true)
		}
		if !sv.isPaced() {
			for agent := range sv.nodeWants {
				setKey(&agents, agent, true)
			}
		}
	}
	return agents
}

func (s *Scheduler) placeByGroup(now time.Time, all []*mesos.Offer, withPaced bool) {
	for _, offers := range placement.SplitByGroup(all) {
		s.place(now, offers, withPaced)
		s.settle(now)
	}
}

// fullNodeDeadline returns the time from which the nodes that a global service still waits for count as full.
func (sv *Service) fullNodeDeadline() time.Time {
	if sv.lastPaced.After(sv.since) && !sv.lastPaced.After(sv.lastSettled) {
		return sv.lastPaced.Add(fullNodeWait)
	}
	return sv.since.Add(fullNodeWait)
}
