package allocator

import (
	"slices"
	"time"

	"muster/offers/resource"
)

// quota holds the guarantees and limits of a role's subtree, and the resources that count against them. The zero value
// is a role without a quota.
//
// charged includes all reservations in the subtree, whether used or not, and the unreserved non-revocable scalars that
// the subtree is offered or uses.
// Mesos: src/master/allocator/mesos/hierarchical.hpp, Role::quotaOfferedOrConsumed.
type quota struct {
	guarantees resource.Quantities
	limits     resource.Limits

	charged resource.Quantities
	need    resource.Quantities // headroom to withhold for the subtree: max(guarantees - charged, owed)
	owed    resource.Quantities // sum of the need fields of the child roles

	bound bool // this quota has reduced an offer to a framework in the subtree
	eased bool // the role is in Allocator.eased
}

// SetQuota replaces a role's quota, which applies to its whole subtree. Empty guarantees and limits remove the quota.
// Existing allocations are not affected; use Excess to find the offers to rescind.
func (a *Allocator) SetQuota(now time.Time, name string, guarantees resource.Quantities, limits resource.Limits) {
	a.advanceClock(now)
	r := a.role(name)
	r.users++ // keep the role alive until this function returns
	had := r.quota.set()
	r.quota.guarantees, r.quota.limits = guarantees, limits
	a.charge(r, resource.Quantities{}, resource.Quantities{})
	switch has := r.quota.set(); {
	case has && !had:
		r.users++
		a.quotas++
	case had && !has:
		a.releaseRole(r)
		a.quotas--
	}
	a.all, a.quotaChanged = true, true
	a.revision++
	a.releaseRole(r)
}

// set reports whether the role has its own quota.
func (q *quota) set() bool { return !q.guarantees.Empty() || !q.limits.Empty() }

// claims reports whether the role may use the resources that are withheld for quota guarantees, based only on its own
// guarantee and not on those of its ancestors.
func (q *quota) claims() bool { return !q.need.Sub(q.owed).Empty() }

// Charged returns the resources that count against a role's quota: its subtree's reservations, and the unreserved
// non-revocable scalars that the subtree is offered or uses.
func (a *Allocator) Charged(name string) resource.Quantities {
	if r := a.roles[name]; r != nil {
		return r.quota.charged
	}
	return resource.Quantities{}
}

// Excess returns how much of an offer to a role exceeds a limit of that role or an ancestor, or is needed for other
// roles' guarantees. To restore the quotas, check one offer at a time, and rescind each offer with an excess before
// checking the next.
func (a *Allocator) Excess(name string, offered resource.Set) resource.Quantities {
	role := a.roles[name]
	if role == nil || a.quotas == 0 {
		return resource.Quantities{}
	}
	q := chargeable(&offered)
	excess, back := resource.Quantities{}, resource.Quantities{}
	for r := role; r.parent != nil; r = r.parent {
		beyond := r.quota.charged.Sub(r.quota.limits.Cap(r.quota.charged))
		excess = excess.Max(intersection(q, beyond))
		back = r.quota.needAfter(q, back).Sub(r.quota.need)
	}
	missing := a.root.quota.owed.Sub(a.headroom)
	return excess.Max(intersection(q.Sub(back), missing))
}

// intersection returns the element-wise minimum of a and b.
func intersection(a, b resource.Quantities) resource.Quantities { return a.Sub(a.Sub(b)) }

// needAfter returns the headroom that the subtree would need if it released the resources `freed` and its children
// needed the additional amount `more`.
func (q *quota) needAfter(freed, more resource.Quantities) resource.Quantities {
	return q.guarantees.Sub(q.charged.Sub(freed)).Max(q.owed.Add(more))
}

// chargeable returns the unreserved non-revocable scalars of s. These count against a quota when they are allocated,
// whereas reservations always count.
func chargeable(s *resource.Set) resource.Quantities {
	if s.Plain() {
		return s.Quantities()
	}
	return s.Unreserved().NonRevocable().Quantities()
}

// charge updates the quota usage of a role and its ancestors by adding `plus` and subtracting `minus`. It also
// recomputes the headroom that they need.
func (a *Allocator) charge(r *role, plus, minus resource.Quantities) {
	for ; r.parent != nil; r = r.parent {
		q := &r.quota
		held := !minus.Empty() && (q.bound || a.rank(r) == rankAtLimit)
		q.charged = q.charged.Add(plus)
		if !minus.Empty() {
			q.charged = q.charged.Sub(minus)
		}
		more := q.renewNeed(r.parent)
		if (held || more && !minus.Empty()) && !q.eased {
			q.eased = true
			a.eased = append(a.eased, r)
		}
		r.below.touch()
	}
}

// renewNeed recomputes the headroom that the subtree needs and updates the parent's total. It reports whether any
// quantity increased.
func (q *quota) renewNeed(parent *role) bool {
	if q.guarantees.Empty() && q.owed.Empty() && q.need.Empty() {
		return false // fast path for subtrees without guarantees
	}
	need, was := q.needAfter(resource.Quantities{}, resource.Quantities{}), q.need
	q.need = need
	parent.quota.owed = parent.quota.owed.Sub(was).Add(need)
	return !was.Contains(need)
}

// reconsiderQuotas makes the allocation run recheck frameworks whose quota now allows or guarantees more, and agents
// whose withheld resources may no longer be needed. It is called only once per allocation interval. Otherwise every
// release by a role at its limit would cause all agents to be checked again.
func (a *Allocator) reconsiderQuotas() {
	for _, r := range a.eased {
		r.quota.eased, r.quota.bound = false, false
		r.each(a.markFresh)
	}
	all := a.quotaChanged // after a quota change, reconsider all agents for all clients
	a.eased, a.quotaChanged = nil, false
	if !a.moreSurplus() && !all {
		return
	}
	a.minSurplus = resource.Limits{}
	for _, ag := range a.open {
		if ag.withheld || all {
			ag.withheld, ag.quiet = false, false
		}
	}
}

// surplus returns the headroom in excess of what guarantees require. Roles without an unmet guarantee may be offered
// only this much.
func (a *Allocator) surplus() resource.Limits {
	owed := a.root.quota.owed
	return owed.Bound(a.headroom.Sub(owed))
}

// moreSurplus reports whether the surplus of any resource has grown since resources were withheld on an agent.
func (a *Allocator) moreSurplus() bool {
	surplus := a.surplus()
	for name, was := range a.minSurplus.All {
		if now, bounded := surplus.Get(name); !bounded || now > was {
			return true
		}
	}
	return false
}

// rank classifies a role's subtree by its quota state.
func (a *Allocator) rank(r *role) rank {
	switch {
	case a.quotas == 0:
	case r.overrides == 0 && !r.quota.limits.Empty() && !worthwhile(r.quota.limits.Sub(r.quota.charged), a.cfg.MinAllocatable):
		return rankAtLimit
	case !r.quota.need.Empty():
		return rankOwed
	}
	return rankOrdinary
}

// worthwhile reports whether the remaining quota allows an offer of at least one of the minimum sizes.
func worthwhile(room resource.Limits, minimum []resource.Quantities) bool {
	return len(minimum) == 0 || slices.ContainsFunc(minimum, room.Contains)
}

// claim returns how much of the headroom withheld for guarantees the role may use. It is the sum, over the role and its
// ancestors, of the unmet guarantees that are not needed for their children.
func (r *role) claim() resource.Quantities {
	claim := resource.Quantities{}
	for ; r.parent != nil; r = r.parent {
		claim = claim.Add(r.quota.need.Sub(r.quota.owed))
	}
	return claim
}

// quotaRemaining returns how much more the role may be allocated under its own limits and those of its ancestors.
func (r *role) quotaRemaining() resource.Limits {
	room := resource.Limits{}
	for ; r.parent != nil; r = r.parent {
		if !r.quota.limits.Empty() {
			room = room.Min(r.quota.limits.Sub(r.quota.charged))
		}
	}
	return room
}

// countHeadroom updates the agent's contribution to the cluster's headroom.
func (a *Allocator) countHeadroom(ag *agent) {
	loose := resource.Quantities{}
	if ag.active {
		loose = chargeable(&ag.available)
	}
	if !loose.Equal(ag.headroom) {
		a.headroom = a.headroom.Sub(ag.headroom).Add(loose)
		ag.headroom = loose
	}
}

// chargeReservations updates quota charges when an agent's resources change from the set `old` to the set `now`.
// Reservations count whether or not they are used.
func (a *Allocator) chargeReservations(old, now resource.Set) {
	for _, name := range now.ReservedRoles() {
		r := a.role(name)
		r.users++
		a.charge(r, now.ReservedTo(name).Quantities(), resource.Quantities{})
	}
	for _, name := range old.ReservedRoles() {
		r := a.roles[name]
		a.charge(r, resource.Quantities{}, old.ReservedTo(name).Quantities())
		a.releaseRole(r)
	}
}
