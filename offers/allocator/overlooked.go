package allocator

import (
	"fmt"
	"slices"
	"time"

	"muster/offers/resource"
)

// CheckMissedOffers returns an error if a framework should have been offered resources but was not. It returns nil
// while allocation work is pending.
//
// CheckMissedOffers is meant for tests. It checks every agent, framework and filter directly, without the allocator's
// optimizations.
func (a *Allocator) CheckMissedOffers() error {
	if a.unsettled() {
		return nil
	}
	return a.overlooked()
}

func (a *Allocator) overlooked() error {
	for _, ag := range a.list {
		if !ag.active || !ag.available.Shared().Empty() || ag.open > 0 && !ag.quiet && !a.cfg.MinSplit.Empty() {
			continue // a split agent, or one with shared volumes, may be offered again later
		}
		for _, f := range a.frameworks {
			for _, c := range f.clients {
				if set := a.entitlement(c, ag); !set.Empty() && ag.hold == nil {
					return fmt.Errorf("resources %s on agent %s were not offered to framework %s in role %s",
						set, ag.id, f.id, c.role.name)
				}
			}
		}
	}
	return nil
}

// unsettled reports whether allocation work is pending. Work is pending if a run is due, or if quotas now allow more
// than they did at the last periodic allocation.
func (a *Allocator) unsettled() bool {
	next := a.NextRun()
	return a.awaiting() || !next.IsZero() && !next.After(a.origin.Add(time.Duration(a.now))) ||
		len(a.eased) > 0 || a.quotaChanged || a.moreSurplus()
}

// entitlement returns the resources on the agent that the client should be offered now.
func (a *Allocator) entitlement(c *client, ag *agent) resource.Set {
	f := c.framework
	if !f.active || f.rationUsed || !c.subscribed || c.suppressed || !c.selects(ag) ||
		ag.incompatibility(c, &a.cfg) != "" || c.constraintSet != nil && c.constraintSet.Excludes(ag.options.traits()) {
		return resource.Set{}
	}
	set := readableBy(ag.available.AllocatableTo(c.role.name), classOf(f.caps)).Chop(a.allowance(c.role))
	refused := slices.ContainsFunc(ag.refusals, func(r *refusal) bool {
		_, member := r.find(c.slot)
		return member && covers(r.refused, set)
	})
	if !enough(set, a.minimum(c)) || refused || c.demand != nil && c.demand.excludes(ag.id, &set) {
		return resource.Set{}
	}
	return set
}

// covers reports whether the declined resources contain the given set. For ports, it compares only the count and not
// the port numbers. When quota limits divide an agent, the port numbers depend on the order of allocation, and a
// difference in port numbers alone does not cause a new offer.
func covers(refused, set resource.Set) bool {
	ports := func(s resource.Set) (n uint64) {
		for _, r := range s.Ranges("ports") {
			n += r.End - r.Begin + 1
		}
		return n
	}
	return refused.Contains(set.Without("ports")) && ports(set) <= ports(refused)
}

// allowance returns how much more a role may be allocated, given its limits and the guarantees of other roles.
func (a *Allocator) allowance(role *role) resource.Limits {
	most := resource.Limits{}
	for r := role; r.parent != nil; r = r.parent {
		most = most.Min(r.quota.limits.Sub(r.quota.charged))
	}
	kept := a.root.quota.owed
	return most.Min(kept.Bound(a.headroom.Sub(kept)).Add(role.claim()))
}
