package allocator

import (
	"slices"
	"time"

	"muster/offers/resource"
)

// quota holds the guarantees and limits of a role's subtree, and the resources that count against them. The zero value
// means that the role has no quota.
//
// The field charged is the sum of two parts: all reservations in the subtree, whether used or not, and the unreserved
// non-revocable scalars that are offered to or used by the subtree. Mesos: src/master/allocator/mesos/hierarchical.hpp,
// Role::quotaOfferedOrConsumed.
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
// Existing allocations are not affected; use QuotaExcess to find the offers to rescind.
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
	a.regroupClients(r)
	a.releaseRole(r)
}

// set reports whether the role has its own quota.
func (q *quota) set() bool { return !q.guarantees.Empty() || !q.limits.Empty() }

// claims reports whether the role's own guarantee entitles it to the resources that are withheld for quota guarantees.
// It ignores the guarantees of the role's ancestors.
func (q *quota) claims() bool { return !q.need.Sub(q.owed).Empty() }

// QuotaConsumption returns the resources that count against a role's quota. These are the reservations in the role's
// subtree, plus the unreserved non-revocable scalars that are offered to or used by the subtree.
func (a *Allocator) QuotaConsumption(name string) resource.Quantities {
	if r := a.roles[name]; r != nil {
		return r.quota.charged
	}
	return resource.Quantities{}
}

// QuotaExcess returns the part of an offer that violates quotas. That part either exceeds a limit of the offer's role
// or of an ancestor role, or is needed for the guarantees of other roles.
//
// To enforce the quotas, check one offer at a time. If an offer has an excess, rescind it before checking the next
// offer.
func (a *Allocator) QuotaExcess(name string, offered resource.Set) resource.Quantities {
	role := a.roles[name]
	if role == nil || a.quotas == 0 {
		return resource.Quantities{}
	}
	q := chargeable(&offered)
	excess, back := resource.Quantities{}, resource.Quantities{}
	for r := role; r.parent != nil; r = r.parent {
		beyond := r.quota.charged.Sub(r.quota.limits.Cap(r.quota.charged))
		excess = excess.Max(q.Min(beyond))
		back = r.quota.needAfter(q, back).Sub(r.quota.need)
	}
	missing := a.root.quota.owed.Sub(a.headroom)
	return excess.Max(q.Sub(back).Min(missing))
}

// needAfter returns the headroom that the subtree would need after two hypothetical changes: the subtree releases the
// resources in freed, and its child roles need the additional amount in more.
func (q *quota) needAfter(freed, more resource.Quantities) resource.Quantities {
	return q.guarantees.Sub(q.charged.Sub(freed)).Max(q.owed.Add(more))
}

// chargeable returns the unreserved non-revocable scalars of s, which count against a quota only while they are
// allocated. Reservations are excluded because they are charged even when they are not allocated.
func chargeable(s *resource.Set) resource.Quantities {
	if s.Plain() {
		return s.Quantities()
	}
	return s.Unreserved().NonRevocable().Quantities()
}

// charge adds the quantities in plus to the quota usage of a role and its ancestors, and subtracts the quantities in
// minus. It also recomputes the headroom that these roles need.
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

// reconsiderQuotas schedules rechecks for the next allocation run. It covers frameworks whose quota now allows or
// guarantees more, and agents whose withheld resources may no longer be needed.
//
// reconsiderQuotas is called only once per allocation interval. Otherwise all agents would be checked again whenever a
// role at its limit released resources.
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

// surplus returns the headroom in excess of what guarantees require. A role without an unmet guarantee may be offered
// at most this surplus.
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

// worthwhile reports whether the remaining quota is large enough for an offer of minimum size.
func worthwhile(room resource.Limits, minimum []resource.Quantities) bool {
	return len(minimum) == 0 || slices.ContainsFunc(minimum, room.Contains)
}

// claim returns how much of the headroom that is withheld for guarantees the role may use. The role and each of its
// ancestors contribute their unmet guarantee, minus the amount that their child roles need.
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

// chargeReservations updates the quota usage of roles after an agent's resources have changed from old to now.
// Reservations count against quotas whether or not they are used.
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
