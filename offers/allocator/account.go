package allocator

import (
	"slices"
	"time"

	"muster/offers/resource"
)

// RecoverResources makes resources available again that were offered to or used by a framework. Every resource in r
// must be allocated to a role. Resources that the framework does not hold are ignored.
//
// If refuse is not nil, the framework is not offered r or any subset of r for that duration. A duration of zero lasts
// until the next periodic allocation, and a negative duration selects the default.
func (a *Allocator) RecoverResources(now time.Time, frameworkID, agentID string, r resource.Set, refuse *time.Duration) {
	a.RecoverOffer(now, Offer{Framework: frameworkID, Agent: agentID, Resources: r}, refuse)
}

// RecoverOffer is like RecoverResources. If the offer was for a group's queue, only that queue refuses the resources.
func (a *Allocator) RecoverOffer(now time.Time, o Offer, refuse *time.Duration) {
	a.advanceClock(now)
	f, ag, r := a.frameworks[o.Framework], a.agents[o.Agent], o.Resources
	if f == nil || ag == nil {
		return
	}
	for _, role := range r.AllocatedRoles() {
		c := f.find(role)
		if c == nil {
			continue
		}
		freed := a.reclaim(c, ag, r.AllocatedTo(role))
		by := c.queue(o.Group) // a queue that has been removed needs no filter
		if by.group == o.Group && refuse != nil && f.known && f.active && c.subscribed && !freed.Empty() {
			a.refuse(by, ag, freed.Unallocate(), *refuse)
		}
		a.updateClient(c)
	}
	a.touch(ag)
}

// UpdateAllocation applies an operation that converts resources. It replaces the old resources with the new resources,
// both in the framework's allocation and in the agent's total. It does nothing if the framework does not hold the old
// resources.
func (a *Allocator) UpdateAllocation(frameworkID, agentID string, old, new resource.Set) {
	f, ag := a.frameworks[frameworkID], a.agents[agentID]
	if f == nil || ag == nil || !ag.heldBy(f).Contains(old) {
		return
	}
	gone, come := old.Unallocate(), new.Unallocate()
	options, before := ag.options, ag.options.Total
	options.Total = before.NonShared().Sub(gone.NonShared()).Add(come.NonShared()).
		Add(convertShared(before.Shared(), gone.Shared(), come.Shared()))
	a.setAgentOptions(ag, options)
	// Add first: before includes duplicated resources, so it can exceed the total.
	a.setTotal(a.total.Add(ag.options.Total.Quantities()).Sub(before.Quantities()))
	for _, role := range new.AllocatedRoles() {
		a.grant(f.client(a, role), ag, new.AllocatedTo(role))
	}
	a.freeResources(f, ag, old)
	a.recompute(ag)
	a.touch(ag)
}

// convertShared returns an agent's shared volumes after an operation. Each volume appears once, regardless of how many
// tasks use it.
func convertShared(have, gone, come resource.Set) resource.Set {
	have = have.Sub(gone.Sub(come))
	return have.Add(come.Sub(gone).Sub(have))
}

// addUsage records that framework f holds the resources r on the agent, and updates the agent's available resources.
// Every resource in r must be allocated to a role.
func (a *Allocator) addUsage(f *framework, ag *agent, r resource.Set) {
	if r.Empty() {
		return
	}
	a.recordHoldings(f, ag, r)
	a.recompute(ag)
	a.setOpen(ag)
}

// recordHoldings is like addUsage, but does not update the agent's available resources.
func (a *Allocator) recordHoldings(f *framework, ag *agent, r resource.Set) {
	for _, role := range r.AllocatedRoles() {
		c := f.client(a, role)
		a.grant(c, ag, r.AllocatedTo(role))
		c.countAllocation()
	}
}

// freeResources removes r from the resources that framework f holds on the agent.
func (a *Allocator) freeResources(f *framework, ag *agent, r resource.Set) {
	for _, role := range r.AllocatedRoles() {
		if c := f.find(role); c != nil {
			a.reclaim(c, ag, r.AllocatedTo(role))
			a.updateClient(c)
		}
	}
	a.touch(ag)
}

// grant allocates the resources r on the agent to a client, which is a framework in one role.
func (a *Allocator) grant(c *client, ag *agent, r resource.Set) {
	i := ag.holdingIndex(c)
	if i < 0 {
		ag.holdings = append(ag.holdings, holding{client: c})
		i = len(ag.holdings) - 1
		c.holds++
	}
	h := &ag.holdings[i]
	a.updateHolding(ag, h, h.set.Add(r), r, resource.Set{})
}

// countAllocation increments the allocation counts of the client and its roles, which break ties between equal shares.
func (c *client) countAllocation() {
	c.count++
	c.under.self.count++
	for r := c.under; r.parent != nil; r = r.parent {
		r.below.count++
	}
	if c.under != c.role { // updateHolding has touched only the role
		c.under.self.touch()
		c.under.below.touch()
	}
}

// reclaim takes the resources r back from a client and makes them available again. It ignores resources that the client
// does not hold, and returns the resources that it took back.
func (a *Allocator) reclaim(c *client, ag *agent, r resource.Set) resource.Set {
	i := ag.holdingIndex(c)
	if i < 0 {
		return resource.Set{}
	}
	h := &ag.holdings[i]
	if !h.set.Contains(r) {
		r = h.set.Sub(h.set.Sub(r))
	}
	if r.Empty() {
		return r
	}
	a.updateHolding(ag, h, h.set.Sub(r), resource.Set{}, r)
	if h.set.Empty() {
		ag.holdings = slices.Delete(ag.holdings, i, i+1)
		c.holds--
	}
	if ag.overcommitted {
		a.recompute(ag)
	} else {
		ag.available = ag.available.Add(r.Unallocate().NonShared())
	}
	return r
}

// updateHolding replaces the resources of a holding, and updates the fair shares and quota usage. The arguments came
// and went are the added and the removed resources. A shared volume counts only once toward a role, even if several
// frameworks in the role hold the volume.
func (a *Allocator) updateHolding(ag *agent, h *holding, next, came, went resource.Set) {
	c := h.client
	if came.Plain() && went.Plain() || came.Shared().Empty() && went.Shared().Empty() {
		plus, minus := came.Quantities(), went.Quantities()
		h.set = next
		if came.Plain() && went.Plain() {
			a.charge(c.role, plus, minus)
		} else {
			a.charge(c.role, chargeable(&came), chargeable(&went))
		}
		c.item.adjust(plus, minus)
		c.role.self.adjust(plus, minus)
		for r := c.role; r.parent != nil; r = r.parent {
			r.below.adjust(plus, minus)
		}
		return
	}
	plus, minus := came.NonShared().Quantities(), went.NonShared().Quantities()
	items := []*item{&c.item, &c.role.self}
	for r := c.role; r.parent != nil; r = r.parent {
		items = append(items, &r.below)
	}
	before := make([]resource.Quantities, len(items))
	for i, it := range items {
		before[i] = ag.sharedBelow(it)
	}
	h.set = next
	a.charge(c.role, chargeable(&came), chargeable(&went))
	for i, it := range items {
		it.adjust(plus, minus)
		it.adjust(ag.sharedBelow(it), before[i])
	}
}

// adjust updates the quantities that are allocated to a framework or role.
func (it *item) adjust(plus, minus resource.Quantities) {
	if !plus.Empty() {
		it.allocated = it.allocated.Add(plus)
	}
	if !minus.Empty() {
		it.allocated = it.allocated.Sub(minus)
	}
	it.touch()
}

// sharedBelow returns the total size of the agent's shared volumes that are allocated to the given framework, or to any
// framework in the given role's subtree.
func (ag *agent) sharedBelow(it *item) resource.Quantities {
	sum := resource.Set{}
	for _, h := range ag.holdings {
		if h.client.contributesTo(it) {
			sum = sum.Add(h.set.Shared().Unallocate())
		}
	}
	return sum.Quantities()
}

// contributesTo reports whether this framework's allocation counts toward the given item of the role tree. An
// allocation counts toward the framework itself, its role and the role's ancestors.
func (c *client) contributesTo(it *item) bool {
	if it == &c.item || it == &c.role.self {
		return true
	}
	for r := c.role; r.parent != nil; r = r.parent {
		if it == &r.below {
			return true
		}
	}
	return false
}

// recompute recalculates an agent's available resources from its total and its holdings.
func (a *Allocator) recompute(ag *agent) {
	total := ag.options.Total
	a.held = a.held[:0]
	for i := range ag.holdings {
		a.held = append(a.held, ag.holdings[i].set.Unallocate().NonShared())
	}
	used := resource.Sum(a.held...)
	ag.overcommitted = !total.Contains(used)
	ag.available = total.NonShared().Sub(used).Add(total.Shared())
}

func (ag *agent) holdingIndex(c *client) int {
	for i := range ag.holdings {
		if ag.holdings[i].client == c {
			return i
		}
	}
	return -1
}

// heldBy returns all resources that a framework holds on the agent.
func (ag *agent) heldBy(f *framework) resource.Set {
	sum := resource.Set{}
	for i := range ag.holdings {
		if ag.holdings[i].client.framework == f {
			sum = sum.Add(ag.holdings[i].set)
		}
	}
	return sum
}
