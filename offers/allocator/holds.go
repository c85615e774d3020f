package allocator

import (
	"cmp"
	"slices"
	"time"

	"muster/offers/resource"
)

// DRF alone starves a large task, because smaller ones take each part of an agent as soon as it is free. While a group
// or role is below its fair share, agents are therefore held for its next task: freed resources are offered to no other
// client until that task fits.

const (
	holdInterval = moment(time.Second) // time between two updates of the holds

	// holdsPerMissingTask is above 1 because a held agent may be busy with tasks of the same group.
	holdsPerMissingTask = 3

	// A client that has not used its held resources gets no hold for a while, which doubles each time.
	minHoldBackoff, maxHoldBackoff = moment(5 * time.Second), moment(5 * time.Minute)
)

// hold is an amount of one agent's resources that is kept free for a client.
type hold struct {
	client    *client
	tasks     int
	amount    resource.Quantities
	missing   resource.Quantities // the part of amount that was in use when the hold began
	collected bool                // some of that part became free while the rest was still in use
}

// holdState is the state of one client's holds.
type holdState struct {
	held      []*agent                       // for the next task, or for those that start together
	extra     []*agent                       // for further tasks of the same size
	complete  bool                           // at the last update, all held resources were free
	offered   map[string]resource.Quantities // by agent ID, the holds that became offers since the last update
	avoided   map[string]bool                // IDs of the agents whose held resources the client did not use
	overtaken bool                           // a later need was offered resources that the first could not use
	progress  *progress
	backoff   moment
	retryAt   moment
}

// ready reports whether the held resources may be offered to the hold's client.
func (h *hold) ready(ag *agent) bool {
	w := h.client.waiting
	return chargeable(&ag.available).Contains(h.amount) && (w.needs[0].Tasks == 1 || w.complete)
}

// leaves returns the part of an agent's available resources that other clients may have. Needs name no ports, so all
// of them are held, except for jobs, which use none.
func (h *hold) leaves(ag *agent, set resource.Set) resource.Set {
	if h.client.framework.kind != FiniteTasks {
		set = set.ChopPorts(0)
	}
	return set.Chop(h.amount.Bound(chargeable(&ag.available).Sub(h.amount)))
}

// recordProgress notes whether the hold has begun to collect resources.
func (h *hold) recordProgress(ag *agent) {
	missing := h.amount.Sub(chargeable(&ag.available))
	h.collected = h.collected || !missing.Empty() && !missing.Contains(h.missing)
}

// overridesHold reports whether a client may be offered resources that are held for another. backlog means that one of
// the client's queues has a task that fits.
func (r *run) overridesHold(c *client, h *hold, backlog bool) bool {
	switch kind := c.framework.kind; {
	case r.stage == guaranteeStage && c.under.top() != h.client.under.top(), h.yieldsTo(r.Allocator, c):
		return true
	case kind == LongRunningTasks && c.base == nil: // new services, and replacements of failed instances
		return !backlog
	case kind == LongRunningTasks:
		return !r.isAhead(h.client, c)
	case kind == FiniteTasks: // these can get holds of their own, so they only keep their place in the DRF order
		return c.base != nil && !h.collected && h.client.waiting.needs[0].Tasks == 1 && h.ready(r.agent) &&
			r.isAhead(c, h.client)
	}
	return r.isAhead(c, h.client)
}

// updateHolds gives holds to the waiting clients whose groups or roles are below their fair share. They
// take turns, or a client with small tasks could keep taking the only agent that suits another.
func (a *Allocator) updateHolds() {
	a.nextHoldUpdate = a.now + holdInterval
	deficits := a.deficits()
	a.creditOvertakenNeeds(deficits)
	for _, c := range a.waiting {
		w := c.waiting
		if c.base != nil {
			c.updateQueueShare()
		}
		if len(w.offered) > 0 {
			w.offered, w.backoff = nil, 0
		}
		if w.complete && len(w.held) > 0 { // the client could have had an offer since the last update
			a.abandonHolds(c, w.held...)
		}
		if c.in == nil || deficits[c.under.top().name] == 0 || !c.mayHold() {
			a.releaseHolds(c)
		}
	}
	var order []*client
	a.root.walk(a, rankAtLimit, func(r *role) bool {
		r.clients.refresh(a)
		for it := range r.clients.all {
			if c := it.client; c.waiting != nil && a.now >= c.waiting.retryAt && deficits[r.top().name] > 0 && c.mayHold() {
				order = append(order, c)
			}
		}
		return true
	})
	slices.SortStableFunc(order, func(x, y *client) int { return cmp.Compare(x.waiting.servedAt, y.waiting.servedAt) })
	extra := detachExtraHolds(order)
	accounts := map[*role]*holdAccount{}
	for _, c := range order {
		top := c.under.top()
		if accounts[top] == nil {
			accounts[top] = &holdAccount{deficit: deficits[top.name]}
		}
		var plan []holdCandidate
		if accounts[top].admits(a, c) {
			plan = a.planHolds(c)
		}
		a.setHolds(c, plan)
		accounts[top].count(a, c)
	}
	for _, c := range order {
		a.renewExtraHolds(c, accounts[c.under.top()], extra)
		c.under.top().heldIdle = accounts[c.under.top()].idle
	}
}

// detachExtraHolds removes the extra holds from their agents, so that they keep no client from getting its first.
func detachExtraHolds(clients []*client) map[*agent]*hold {
	all := map[*agent]*hold{}
	for _, c := range clients {
		for _, ag := range c.waiting.extra {
			all[ag], ag.hold = ag.hold, nil
		}
	}
	return all
}

// renewExtraHolds holds agents for further single tasks, in proportion to the deficit. With one hold at a time, a group
// with large tasks would not start them as fast as they finish.
func (a *Allocator) renewExtraHolds(c *client, acc *holdAccount, detached map[*agent]*hold) {
	w, count := c.waiting, 0
	if n := &w.needs[0]; len(w.held) > 0 && n.Tasks == 1 {
		count = int(min(float64(n.Backlog-1), holdsPerMissingTask*acc.deficit/n.Resources.DominantShare(&a.ordinary)))
	}
	earlier := w.extra
	w.extra = nil
	for _, p := range a.planExtraHolds(c, max(count, 0), earlier) {
		if !acc.addExtra(a, p.agent, w.needs[0].Resources) {
			continue
		}
		h := detached[p.agent]
		if h == nil || h.client != c {
			h = newHold(c, p.agent, 1)
		}
		p.agent.hold, w.extra = h, append(w.extra, p.agent)
	}
	for _, ag := range earlier {
		if ag.hold != detached[ag] {
			a.touch(ag)
		}
	}
}

func newHold(c *client, ag *agent, tasks int) *hold {
	amount := c.waiting.needs[0].Resources.Times(tasks)
	return &hold{client: c, tasks: tasks, amount: amount, missing: amount.Sub(chargeable(&ag.available))}
}

// mayHold reports whether a client's role has the quota for its first need, and whether the client can get offers.
func (c *client) mayHold() bool {
	n, b := &c.waiting.needs[0], c.framework.budget
	return !c.framework.mute && (b == nil || !b.Paused) && c.role.quotaRemaining().Contains(n.Resources.Times(n.Tasks))
}

// setHolds makes a client hold the planned agents, and no others.
func (a *Allocator) setHolds(c *client, plan []holdCandidate) {
	w := c.waiting
	kept := make(map[*agent]*hold, len(w.held))
	for _, ag := range w.held {
		kept[ag], ag.hold = ag.hold, nil
	}
	released := w.held
	w.held, w.complete = nil, len(plan) > 0
	for _, p := range plan {
		ag, h := p.agent, kept[p.agent]
		if h == nil || h.tasks != p.tasks {
			h = newHold(c, ag, p.tasks)
			a.touch(ag)
		}
		ag.hold, w.held = h, append(w.held, ag)
		w.complete = w.complete && chargeable(&ag.available).Contains(h.amount)
	}
	for _, ag := range released {
		if ag.hold == nil || w.complete {
			a.touch(ag)
		}
	}
}

func (a *Allocator) releaseHolds(c *client) {
	for _, ag := range c.waiting.extra {
		if ag.hold != nil && ag.hold.client == c { // during an update, extra holds are detached
			ag.hold = nil
		}
		a.touch(ag)
	}
	c.waiting.extra = nil
	a.setHolds(c, nil)
}

// abandonHolds ends the holds of a client that has not used the resources of some agents.
func (a *Allocator) abandonHolds(c *client, unused ...*agent) {
	w := c.waiting
	if w.avoided == nil {
		w.avoided = map[string]bool{}
	}
	for _, ag := range unused {
		w.avoided[ag.id] = true
	}
	w.backoff = min(max(2*w.backoff, minHoldBackoff), maxHoldBackoff)
	w.offered, w.retryAt = nil, a.now+w.backoff
	a.releaseHolds(c)
}

// recordHeldOffer updates the hold of an agent after an offer of it. An offer to the hold's own client ends the hold.
func (a *Allocator) recordHeldOffer(c *client, ag *agent) {
	h := ag.hold
	w := h.client.waiting
	if h.client != c {
		w.complete = w.complete && chargeable(&ag.available).Contains(h.amount)
		return
	}
	if w.offered == nil {
		w.offered = map[string]resource.Quantities{}
	}
	w.offered[ag.id], w.servedAt, ag.hold = h.amount, a.now, nil
	w.overtaken = false
	if w.progress != nil { // the next task's hold starts from nothing
		w.progress.peak, w.progress.peakTime = 0, a.now
	}
	isOffered := func(other *agent) bool { return other == ag }
	w.held, w.extra = slices.DeleteFunc(w.held, isOffered), slices.DeleteFunc(w.extra, isOffered)
}

// recordRefusal abandons a client's holds if it has declined what was held for it.
func (a *Allocator) recordRefusal(c *client, ag *agent, refused resource.Set) {
	if amount, wasHeld := c.waiting.offered[ag.id]; wasHeld && chargeable(&refused).Contains(amount) {
		a.abandonHolds(c, ag)
	}
}
