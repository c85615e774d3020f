package kubernetes

import (
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

const (
	// reofferTime is how long the unused part of an accepted offer is expected to be offered again.
	reofferTime = time.Second
	// refuseTime is how long declined resources are not offered again, unless there is new demand.
	refuseTime = 5 * time.Second
)

// An agent holds the outstanding offers of one agent, and the current pass's plan for them.
type agent struct {
	id     string
	offers []*mesos.Offer

	returned   amount // the unused part of the offers that were answered last
	returnedAt time.Time
	accepted   bool // these offers were accepted, not declined

	free       resource.Set // offered and not yet used
	available  amount       // the usable part of free
	spare      amount       // offered or expected, and not earmarked for a pod
	hold       bool         // a pod is about to use the offers
	operations []*mesos.Offer_Operation
}

// wantOffers requests offers for as long as every pass calls it. It returns the time of the first request.
func (s *Scheduler) wantOffers(purpose, subject string) time.Time {
	start, isNew := s.since("offers to "+purpose, subject)
	if s.wantsOffers = true; isNew {
		s.driver.Revive()
	}
	return start
}

// agent returns the offers of an agent. The result is empty if there are none.
func (s *Scheduler) agent(id string) *agent {
	if a := s.agents[id]; a != nil {
		return a
	}
	return &agent{id: id}
}

func (s *Scheduler) addOffer(o *mesos.Offer) {
	if o.GetAllocationInfo().GetRole() != s.cluster.Role {
		s.driver.Decline(o.GetId())
		return
	}
	id := o.GetAgentId().GetValue()
	s.agents[id] = &agent{id: id, offers: append(s.agent(id).offers, o)}
	for _, n := range s.nodes {
		if n.Agent == id {
			n.offeredLabels = nodeLabels(o)
		}
	}
}

func (s *Scheduler) removeOffer(id string) {
	for _, a := range s.agents {
		a.offers = slices.DeleteFunc(a.offers, func(o *mesos.Offer) bool { return o.GetId().GetValue() == id })
	}
}

// countOffers resets the plan for each agent.
func (s *Scheduler) countOffers() {
	for id, a := range s.agents {
		a.free, a.hold, a.operations = resource.Set{}, false, nil
		for _, o := range a.offers {
			a.free = a.free.Add(resource.Of(o.GetResources()...))
		}
		a.available = amountOf(a.free)
		switch a.spare = a.available; {
		case len(a.offers) > 0:
		case a.accepted && !s.reached(a.returnedAt.Add(reofferTime)):
			a.spare = a.returned
		case s.now.Sub(a.returnedAt) > 2*refuseTime:
			delete(s.agents, id)
		}
	}
}

// take removes resources from the agent's offers. They must be available.
func (a *agent) take(need amount) []*mesos.Resource {
	picked := pick(a.free, need)
	a.free, a.available, a.spare = a.free.Sub(resource.Of(picked...)), a.available.minus(need), a.spare.minus(need)
	return picked
}

// earmark keeps resources from the pods that the pass examines later, and holds the agent's offers.
func (a *agent) earmark(need amount) { a.spare, a.hold = a.spare.minus(need), true }

func (a *agent) launch(t *mesos.TaskInfo) {
	a.operations = append(a.operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{t}},
	})
}

func (a *agent) inMaintenance(now time.Time) bool {
	return slices.ContainsFunc(a.offers, func(o *mesos.Offer) bool {
		return driver.MaintenanceWindow(o.GetUnavailability()).Contains(now)
	})
}

// answerOffers accepts the offers that the pass has used, and declines those that no pod is about to use.
func (s *Scheduler) answerOffers() {
	var declined []*mesos.OfferID
	for _, a := range sorted(s.agents) {
		used := len(a.operations) > 0
		if len(a.offers) == 0 || a.hold && !used {
			continue
		}
		var ids []*mesos.OfferID
		for _, o := range a.offers {
			ids = append(ids, o.GetId())
		}
		a.offers, a.returned, a.returnedAt, a.accepted = nil, a.available, s.now, used
		if !used {
			declined = append(declined, ids...)
			continue
		}
		s.driver.Call(&scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
			OfferIds: ids, Operations: a.operations, Filters: &mesos.Filters{RefuseSeconds: new(0.0)},
		}})
		s.driver.Revive() // otherwise the unused part would return only with the next periodic allocation
		s.reached(s.now.Add(reofferTime))
	}
	if len(declined) > 0 {
		s.driver.Call(&scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{
			OfferIds: declined, Filters: &mesos.Filters{RefuseSeconds: new(refuseTime.Seconds())},
		}})
	}
}
