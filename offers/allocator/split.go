package allocator

import (
	"muster/offers/resource"
	"slices"
)

// split holds an allocation run's state for dividing agents among starving frameworks, which are frameworks that hold
// no resources. Agents are divided only if there are more starving frameworks than agents to visit.
type split struct {
	starving   int          // number of frameworks that compete for offers and hold no resources
	left       int          // number of agents left to visit, including the current one
	parts      int          // number of parts of the current agent left to offer; 0 if the agent is not divided
	recipients []*framework // frameworks that have received a part of the current agent
}

// splitting returns the initial split state for a run. It counts starving frameworks only if Config.MinSplit is set.
func (a *Allocator) splitting() split {
	s := split{}
	if a.cfg.MinSplit.Empty() {
		return s
	}
	for _, f := range a.frameworks {
		if f.active && f.isStarving() {
			s.starving++
		}
	}
	return s
}

// isStarving reports whether the framework competes for offers and holds no resources.
func (f *framework) isStarving() bool {
	competes := false
	for _, c := range f.clients {
		if c.holds > 0 {
			return false
		}
		competes = competes || c.in != nil
	}
	return competes
}

// divide chooses into how many parts the current agent is divided. The goal is to give every starving framework a part
// of some agent. There are never more parts than frameworks that would accept a part, and no part is smaller than
// Config.MinSplit.
func (r *run) divide() {
	r.recipients = r.recipients[:0]
	most := (r.starving + r.left - 1) / r.left
	whole := chargeable(&r.agent.available)
	for name, least := range r.cfg.MinSplit.All {
		most = min(most, int(whole.Get(name)/least))
	}
	if most < 2 {
		return
	}
	size, takers := whole.Share(most), map[*framework]bool{}
	r.root.walk(r.Allocator, r.lastRank(), func(role *role) bool {
		role.clients.refresh(r.Allocator)
		for it := range role.clients.all {
			c := it.client
			if !c.framework.isStarving() || takers[c.framework] {
				continue
			}
			r.selectRole(c.role)
			if v, why := r.evaluate(c); why == OfferDue && r.acceptsPart(c, v.set.Chop(whole.Bound(size))) {
				takers[c.framework] = true
			}
		}
		return len(takers) < most
	})
	if n := min(most, len(takers)); n > 1 {
		r.parts = n
	}
}

// acceptsPart reports whether part meets the client's minimum size, matches its requests and is not filtered.
func (r *run) acceptsPart(c *client, part resource.Set) bool {
	if !enough(part, r.minimum(c)) || c.demand != nil && c.demand.excludes(r.agent.id, &part) {
		return false
	}
	for _, refusal := range r.agent.refusals {
		if refusal.has(c.slot) && refusal.refused.Contains(part) {
			return false
		}
	}
	return true
}

// hasPart reports whether the client's framework has already received a part of the current agent.
func (r *run) hasPart(c *client) bool { return slices.Contains(r.recipients, c.framework) }

// part returns the portion of the given resources to offer to the client. A starving framework gets one part of a
// divided agent. The client gets all the resources if its framework already holds resources but still comes first in
// DRF order, or if it would not accept a part.
func (r *run) part(c *client, set resource.Set) resource.Set {
	if !c.framework.isStarving() {
		return set
	}
	r.starving--
	if r.parts == 0 {
		return set
	}
	part := set
	if r.parts > 1 {
		whole := chargeable(&r.agent.available)
		part = set.Chop(whole.Bound(whole.Share(r.parts)))
	}
	if !r.acceptsPart(c, part) {
		return set
	}
	r.parts--
	r.recipients = append(r.recipients, c.framework)
	return part
}
