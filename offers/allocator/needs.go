package allocator

import (
	"maps"
	"slices"
	"time"

	"muster/offers/resource"
	"muster/offers/tenant"
)

// A built-in scheduler serves all groups in one framework. For each group and role whose tasks have to wait, it gets a
// queue: a client that competes for offers under that group, but holds no resources itself. The framework's own client
// for the role, the base, gets only the agents that none of its queues wants.

// Need describes waiting tasks that can start only together.
type Need struct {
	Role, Group string
	Resources   resource.Quantities // of one task
	Tasks       int
	Backlog     int // a lower bound on the number of such needs that are waiting
	OnePerAgent bool
	Agents      []string // sorted IDs of the suitable agents; empty for all
}

func (n *Need) suits(ag *agent) bool {
	_, listed := slices.BinarySearch(n.Agents, ag.id)
	return listed || len(n.Agents) == 0
}

// fits reports whether the need is a single task that fits into the given resources of an agent.
func (n *Need) fits(ag *agent, free resource.Quantities) bool {
	return n.Tasks == 1 && free.Contains(n.Resources) && n.suits(ag)
}

// slots returns how many of the tasks fit into the given resources of one agent.
func (n *Need) slots(free resource.Quantities) int {
	most := int64(n.Tasks)
	if n.OnePerAgent {
		most = 1
	}
	for name, milli := range n.Resources.All {
		most = min(most, free.Get(name)/milli)
	}
	return int(most)
}

// waiting is the state of a queue, or of a framework that has made a request.
type waiting struct {
	needs    []Need // agents are held only for the first
	servedAt moment // when the client began to wait, or was last offered what was held for it
	holdState
}

// fits reports whether a single task of the needs fits into the given resources of an agent. Tasks that start together
// get offers only through a hold.
func (w *waiting) fits(ag *agent, free resource.Quantities) bool {
	for i := range w.needs {
		if w.needs[i].fits(ag, free) {
			return true
		}
	}
	return false
}

// wants reports whether a queue takes the given resources of an agent without a hold. If it competes as a named role it
// never does, because its base has the same place in the DRF order, and must see all that the role's quota has left.
func (q *client) wants(ag *agent, free resource.Quantities) bool {
	return !q.competesAsNamedRole() && q.waiting.fits(ag, free)
}

func (c *client) competesAsNamedRole() bool {
	return c.under == c.role && !tenant.IsDefaultRole(c.role.name)
}

// SetNeeds replaces the needs of a built-in scheduler. Those of each group and role are in order of urgency.
func (a *Allocator) SetNeeds(now time.Time, id string, needs []Need) {
	a.advanceClock(now)
	f := a.known(id)
	if f == nil {
		return
	}
	byRole := map[string]map[string][]Need{}
	for _, n := range needs {
		if byRole[n.Role] == nil {
			byRole[n.Role] = map[string][]Need{}
		}
		byRole[n.Role][n.Group] = append(byRole[n.Role][n.Group], n)
	}
	for _, role := range slices.Sorted(maps.Keys(byRole)) {
		f.client(a, role) // the framework may still be subscribing to the role
	}
	for _, base := range slices.Clone(f.clients) {
		a.setQueues(base, byRole[base.role.name])
		a.updateClient(base)
	}
}

// setQueues creates, updates and removes the queues of a client, given the needs by group.
func (a *Allocator) setQueues(base *client, needs map[string][]Need) {
	existing := map[string]*client{}
	for _, q := range base.queues {
		if existing[q.group] = q; needs[q.group] == nil {
			a.removeQueue(q)
			a.markFresh(base)
		}
	}
	base.queues = nil
	for _, group := range slices.Sorted(maps.Keys(needs)) {
		q := existing[group]
		if q == nil {
			q = &client{framework: base.framework, role: base.role, under: base.role, base: base, group: group}
			q.item = item{name: base.name + " " + base.role.name, client: q, weight: 1}
			a.slots.add(q)
			a.competeAs(q, group)
		}
		base.queues = append(base.queues, q)
		if a.setWaiting(q, a.attainableFirst(q, needs[group])) {
			a.markFresh(q)
			a.markFresh(base)
		}
	}
}

func (a *Allocator) removeQueue(q *client) {
	a.setWaiting(q, nil)
	a.setEntitled(q, false)
	a.competeAs(q, tenant.Ungrouped)
	a.clearFilters(q)
	a.slots.remove(q)
}

// setWaiting replaces a client's needs, and reports whether they have changed. Its holds stay if the size of its first
// need does.
func (a *Allocator) setWaiting(c *client, needs []Need) (changed bool) {
	w := c.waiting
	switch {
	case w == nil && len(needs) == 0 || w != nil && slices.EqualFunc(w.needs, needs, sameNeed):
		return false
	case w == nil:
		w = &waiting{servedAt: a.now}
		c.waiting, a.waiting = w, append(a.waiting, c)
	case len(needs) == 0:
		a.releaseHolds(c)
		c.waiting, a.waiting = nil, slices.DeleteFunc(a.waiting, func(other *client) bool { return other == c })
	case !w.needs[0].Resources.Equal(needs[0].Resources) || w.needs[0].Tasks != needs[0].Tasks:
		a.releaseHolds(c)
		if w.avoided, w.progress = nil, nil; c.base != nil { // a framework must not escape its backoff in this way
			w.holdState = holdState{}
		}
	}
	w.needs = needs
	return true
}

func sameNeed(x, y Need) bool {
	return x.Resources.Equal(y.Resources) && x.Tasks == y.Tasks && x.Backlog == y.Backlog &&
		x.OnePerAgent == y.OnePerAgent && slices.Equal(x.Agents, y.Agents)
}

// updateRequestedNeed makes a framework's first request its need, if the cluster shares by group.
func (a *Allocator) updateRequestedNeed(c *client) {
	var needs []Need
	if d := c.demand; d != nil && c.framework.group != "" && !d.requests[0].least.Empty() && !d.requests[0].revocable {
		needs = []Need{{Resources: d.requests[0].least, Tasks: 1}}
		if agent := d.requests[0].agent; agent != "" {
			needs[0].Agents = []string{agent}
		}
	}
	a.setWaiting(c, needs)
}

// queue returns the queue of a group, or c itself if there is none.
func (c *client) queue(group string) *client {
	if at := slices.IndexFunc(c.queues, func(q *client) bool { return q.group == group }); at >= 0 {
		return c.queues[at]
	}
	return c
}

// updateQueueShare sets the allocation by which a queue competes with the frameworks of its group or role.
func (q *client) updateQueueShare() {
	if q.allocated = q.under.usage.byFramework[q.framework.id]; q.under == q.role {
		q.allocated = q.base.allocated.Sub(q.allocated)
	}
	q.touch()
}

// applyNeeds reduces what a client may be offered of the current agent, for its hold and for the client's queues.
func (r *run) applyNeeds(c *client, v *view) (*view, Reason) {
	ag, backlog := r.agent, false
	if h := ag.hold; h != nil && h.client == c {
		if !h.ready(ag) {
			return v, HeldForWaitingTask
		}
		return v, OfferDue
	}
	free := v.set.NonRevocable().Quantities()
	for _, q := range c.queues {
		if q.in == nil || !q.wants(ag, free) && (ag.hold == nil || ag.hold.client != q) {
			continue
		}
		if _, why := r.evaluate(q); why == OfferDue {
			r.revisit = true
			return v, HeldForWaitingTask
		}
		backlog = true
	}
	if h := ag.hold; h != nil && !r.overridesHold(c, h, backlog) {
		if h.ready(ag) { // its client gets the whole agent later in this visit
			r.revisit = true
			return v, HeldForWaitingTask
		}
		v = r.fillView(&view{}, h.leaves(ag, v.set))
		if free = v.set.NonRevocable().Quantities(); !enough(v.set, r.minimum(c)) {
			return v, HeldForWaitingTask
		}
	}
	if c.base != nil && !c.wants(ag, free) {
		return v, NotRequested
	}
	return v, OfferDue
}

// IsNeeded reports whether a waiting task of another framework would fit on an agent together with the offered
// resources, which must be in the given framework's offers.
func (a *Allocator) IsNeeded(framework, agentID string, offered resource.Set) bool {
	ag := a.agents[agentID]
	if ag == nil {
		return false
	}
	free := chargeable(&ag.available).Add(offered.NonRevocable().Quantities())
	return slices.ContainsFunc(a.waiting, func(c *client) bool {
		return c.framework.id != framework && c.in != nil && !c.framework.mute &&
			(ag.hold != nil && ag.hold.client == c || c.waiting.fits(ag, free) && ag.incompatibility(c, &a.cfg) == "")
	})
}
