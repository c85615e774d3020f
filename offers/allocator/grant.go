package allocator

import "time"

// Grant makes a specific offer outside the allocation order, and reports whether it could. All other rules of Allocate
// apply, including quotas.
func (a *Allocator) Grant(now time.Time, o Offer) bool {
	a.advanceClock(now)
	f, ag := a.known(o.Framework), a.agents[o.Agent]
	if f == nil || f.rationUsed || ag == nil || !ag.active {
		return false
	}
	c := f.find(o.Role)
	if c == nil || c.in == nil {
		return false
	}
	r := run{Allocator: a}
	r.beginAgent(ag)
	r.selectRole(c.role)
	defer a.touch(ag)
	set := o.Resources.Unallocate()
	if v, why := r.evaluate(c); why != OfferDue || !v.set.Contains(set) {
		return false
	}
	r.offer(c, set)
	return true
}

// GrantReserved is like Grant for resources that are reserved for the role. The agent may be inactive, and filters do
// not apply.
func (a *Allocator) GrantReserved(now time.Time, o Offer) bool {
	a.advanceClock(now)
	f, ag := a.known(o.Framework), a.agents[o.Agent]
	if f == nil || ag == nil || !f.pools.Includes(ag.pool) || f.budget != nil {
		return false
	}
	c, set := f.find(o.Role), o.Resources.Unallocate()
	if c == nil || c.in == nil || !readableBy(ag.available.ReservedTo(o.Role), classOf(f.caps)).Contains(set) {
		return false
	}
	r := run{Allocator: a}
	r.beginAgent(ag)
	r.selectRole(c.role)
	r.offer(c, set)
	a.touch(ag)
	return true
}
