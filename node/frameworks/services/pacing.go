package services

import (
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// Fifty services with an instance on each of 2,000 nodes are 100,000 launches on one batch of offers. Planning them in
// one Tick would delay restarts and reads, and their ACCEPT calls would withhold the offers from other frameworks for
// minutes. A large rollout therefore uses only the offers for its next launches. It declines the others, and requests
// them again as the earlier launches are confirmed.
const (
	maxLaunchesPerTick = 1000
	maxPendingLaunches = 4000
	maxUnpacedStarts   = 16 // a service that waits for so few tasks is not part of a rollout

	// maxOfferHold limits how long consecutive Ticks work on one batch of offers.
	maxOfferHold = time.Second
	// requestTimeout is how long a rollout waits for the requested offers, before it requests the next ones.
	requestTimeout = 500 * time.Millisecond
)

// offerQueue holds the offers that have been neither used nor declined.
type offerQueue struct {
	list      []*mesos.Offer
	heldSince time.Time // zero unless a Tick has left offers in the list
}

// take removes and returns all offers of some agents. A placement could misread a part of an agent's offers.
func (q *offerQueue) take(agents map[string]bool) (taken []*mesos.Offer) {
	q.list = slices.DeleteFunc(q.list, func(o *mesos.Offer) bool {
		matches := agents[o.GetAgentId().GetValue()]
		if matches {
			taken = append(taken, o)
		}
		return matches
	})
	return taken
}

// deferredOffers holds the offers that a rollout has declined, although it needs them.
type deferredOffers struct {
	turns   []driver.Want // oldest first; it also has some that have left waiting
	waiting map[driver.Want]bool

	requested   map[driver.Want]bool // those of the last request that have not arrived; they are in the demand
	requestedAt time.Time
}

func wantOf(o *mesos.Offer) driver.Want {
	return driver.Want{Role: o.GetAllocationInfo().GetRole(), Agent: o.GetAgentId().GetValue()}
}

// An audience tells which of the waiting services may use a batch of offers.
type audience int

const (
	allServices audience = iota
	unpacedFirst
	unpacedOnly
)

// isPaced reports whether a service is part of a large rollout. A replicated service needs a limit for each node, or
// else the first few nodes would get all its instances.
func (sv *Service) isPaced() bool {
	return sv.starts() > maxUnpacedStarts && (sv.global != nil || sv.shortlist.limit > 0)
}

// pacedServices are the waiting services that are paced.
type pacedServices []*Service

func (s *Scheduler) pacedServices() (paced pacedServices) {
	for _, sv := range s.starting {
		if sv.isPaced() {
			paced = append(paced, sv)
		}
	}
	return paced
}

// launchesOn returns how many tasks the services would start on an agent that has room for all of them.
func (paced pacedServices) launchesOn(agent string) (n int) {
	isActive := func(i *Instance) bool { return i.Phase() == instance.Active }
	for _, sv := range paced {
		if sv.global == nil {
			share := sv.shortlist.limit - countInstances(isActive, sv.placed.OnAgent[agent])
			n += min(max(share, 0), sv.starts())
		} else if sv.global.waiting[agent] != nil {
			n++
		}
	}
	return n
}

// firstPortion returns the agents whose offers one Tick may use, or nil if it may use all.
func (paced pacedServices) firstPortion(offers []*mesos.Offer) map[string]bool {
	starts := 0
	for _, sv := range paced {
		starts += sv.starts()
	}
	if starts <= maxLaunchesPerTick {
		return nil
	}

	agents, launches := map[string]bool{}, 0
	for _, o := range offers {
		agent := o.GetAgentId().GetValue()
		if agents[agent] {
			continue
		}
		if launches >= maxLaunchesPerTick {
			return agents
		}
		agents[agent] = true
		launches += paced.launchesOn(agent)
	}
	return nil
}

// isPacing reports whether a rollout is waiting for its earlier launches, and not for free resources.
func (s *Scheduler) isPacing() bool {
	return !s.offers.heldSince.IsZero() || len(s.deferred.waiting)+len(s.deferred.requested) > 0
}

// placeOffers starts tasks on the queued offers, or on some of them during a large rollout.
func (s *Scheduler) placeOffers(now time.Time) {
	q := &s.offers
	if len(q.list) == 0 {
		*q = offerQueue{}
		return
	}

	paced := s.pacedServices()
	isOverloaded := len(paced) > 0 && s.driver.PendingLaunches() >= maxPendingLaunches
	isLate := !q.heldSince.IsZero() && now.Sub(q.heldSince).Abs() >= maxOfferHold
	if isOverloaded || isLate {
		s.deferOffers(now, paced)
		return
	}

	portion := paced.firstPortion(q.list)
	if portion == nil && !s.isPacing() {
		s.placeByGroup(now, q.list, allServices)
		*q = offerQueue{}
		return
	}

	offers := q.list
	if portion == nil {
		*q = offerQueue{}
	} else {
		offers = q.take(portion)
		q.heldSince = driver.Earliest(q.heldSince, now)
	}
	s.placeByGroup(now, offers, unpacedFirst)
}

// deferOffers gives the queued offers to the services that are not paced, and notes those that the others need.
func (s *Scheduler) deferOffers(now time.Time, paced pacedServices) {
	offers, d := s.offers.list, &s.deferred
	s.offers = offerQueue{}
	for _, o := range offers {
		if w := wantOf(o); !d.waiting[w] && paced.launchesOn(w.Agent) > 0 {
			setKey(&d.waiting, w, true)
			d.turns = append(d.turns, w)
		}
	}
	for _, sv := range paced {
		sv.shortlist.limited = sv.global == nil // its next round needs the offers of the nodes at the limit
	}
	s.recordPacing(now)
	s.placeByGroup(now, offers, unpacedOnly)
}

func (s *Scheduler) placeByGroup(now time.Time, all []*mesos.Offer, to audience) {
	for _, offers := range placement.SplitByGroup(all) {
		s.place(now, offers, to)
		s.settle(now)
	}
	if !s.isPacing() {
		return
	}

	for _, o := range all {
		w := wantOf(o)
		if s.deferred.requested[w] {
			delete(s.deferred.requested, w)
			s.demand.Add(w, -1)
		}
		if to != unpacedOnly {
			delete(s.deferred.waiting, w)
		}
	}
}

// requestDeferred requests the offers for the next launches of a rollout, if it is time for them.
func (s *Scheduler) requestDeferred(now time.Time) {
	d := &s.deferred
	if len(d.requested) > 0 && now.Sub(d.requestedAt).Abs() < requestTimeout {
		return
	}
	s.demand.Replace(d.requested, nil) // their filters are cleared, so they arrive when they are free
	d.requested = nil
	if len(d.waiting) == 0 {
		*d = deferredOffers{}
		return
	}

	room := maxPendingLaunches - s.driver.PendingLaunches()
	if room < maxLaunchesPerTick || len(s.offers.list) > 0 {
		return
	}
	paced := s.pacedServices()
	for room > 0 && len(d.turns) > 0 {
		w := d.turns[0]
		d.turns = d.turns[1:]
		if d.waiting[w] {
			delete(d.waiting, w)
			setKey(&d.requested, w, true)
			room -= paced.launchesOn(w.Agent)
		}
	}
	s.demand.Replace(nil, d.requested)
	d.requestedAt = now
}

// pacingDeadline returns when a rollout needs the next Tick, or the zero time. Confirmations cause their own Ticks.
func (s *Scheduler) pacingDeadline() time.Time {
	switch {
	case !s.offers.heldSince.IsZero():
		return s.lastSettled
	case len(s.deferred.requested) > 0:
		return s.deferred.requestedAt.Add(requestTimeout)
	}
	return time.Time{}
}

// recordPacing stops the timeouts of the services that wait for their turn. They keep running in a full cluster,
// in which no launch has been pending since the last Tick.
func (s *Scheduler) recordPacing(now time.Time) {
	isLaunching := s.wasLaunching || s.driver.PendingLaunches() > 0
	if !s.isPacing() || !isLaunching {
		return
	}
	for _, sv := range s.starting {
		if sv.global != nil || sv.isPaced() {
			sv.lastPaced = now
		}
	}
}

// awaitsTurn reports whether a service is waiting for the earlier launches of a rollout.
func (sv *Service) awaitsTurn() bool { return sv.isPaced() && sv.lastPaced.Equal(sv.lastSettled) }

// offeredSince returns since when a waiting service has been able to use all offers.
func (sv *Service) offeredSince() time.Time {
	if sv.lastPaced.After(sv.since) && !sv.lastPaced.After(sv.lastSettled) {
		return sv.lastPaced
	}
	return sv.since
}

// fullNodeDeadline returns the time from which the nodes that a global service still waits for count as full.
func (sv *Service) fullNodeDeadline() time.Time { return sv.offeredSince().Add(fullNodeWait) }
