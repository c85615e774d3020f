package allocator

import (
	"slices"

	"muster/offers/resource"
)

// A group whose small tasks keep it at its fair share has no deficit, so it would never get a hold for a large task.
// When a job queue is offered resources that only a later need can use, its first need has missed its turn. That need
// then gets a hold whatever the group's share. The DRF order evens out the excess afterwards.

// takesTurns reports whether a client's needs are those of jobs that take turns.
func (c *client) takesTurns() bool { return c.framework.kind == FiniteTasks }

// recordOvertaking notes which first needs are overtaken if a client is offered resources of the current agent.
func (r *run) recordOvertaking(c *client, offered resource.Set) {
	if !c.takesTurns() {
		return
	}
	if c.base == nil {
		for _, q := range c.queues {
			if q.competesAsNamedRole() { // its base receives its offers
				r.recordOvertaking(q, offered)
			}
		}
		return
	}

	free := offered.NonRevocable().Quantities()
	if !c.waiting.fits(r.agent, free) {
		return
	}
	c.waiting.overtaken = false
	for it := range c.under.clients.all { // a group has a queue for each of its roles
		q := it.client
		if q.base != nil && q.framework == c.framework && !q.waiting.needs[0].fits(r.agent, free) {
			q.waiting.overtaken = true
		}
	}
}

// creditOvertakenNeeds raises the deficit of each group with an overtaken need to the size of that need, but not above
// the share that the group uses. The limits of holdlimits.go apply to the rest.
func (a *Allocator) creditOvertakenNeeds(deficits map[string]float64) {
	for _, c := range a.waiting {
		if !c.waiting.overtaken {
			continue
		}
		n := &c.waiting.needs[0]
		top := c.under.top()
		needed := n.Resources.Times(n.Tasks)
		used := top.below.allocated.Sub(top.usage.inGroups)
		credit := min(needed.DominantShare(&a.ordinary), used.DominantShare(&a.ordinary))
		deficits[top.name] = max(deficits[top.name], credit)
	}
}

// attainableFirst moves a queue's leading needs to the end if no hold could satisfy them. Such a need would otherwise
// stay first forever, and keep the others from getting holds.
func (a *Allocator) attainableFirst(q *client, needs []Need) []Need {
	if !q.takesTurns() || len(needs) == 1 {
		return needs
	}
	first := max(0, slices.IndexFunc(needs, a.isAttainable))
	return slices.Concat(needs[first:], needs[:first])
}

// isAttainable reports whether a need fits next to the long-running tasks.
func (a *Allocator) isAttainable(n Need) bool {
	missing := n.Tasks
	for _, ag := range a.list {
		if !ag.active || !n.suits(ag) {
			continue
		}
		_, free := ag.freeLater()
		missing -= n.slots(free)
		if missing <= 0 {
			return true
		}
	}
	return false
}
