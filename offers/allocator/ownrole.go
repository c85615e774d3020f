package allocator

import (
	"maps"
	"slices"

	"muster/offers/resource"
	"muster/offers/tenant"
)

// A group's deployers may name one resource role. That choice must not change the group's share, so the role is merged
// into the group: the group's clients in it compete under the group. A role to which an admin has given a weight or a
// quota keeps its own share, because these would otherwise have no effect.

// mergedRole returns a group's own role if that competes as the group, or nil.
func (a *Allocator) mergedRole(group string) *role {
	r := a.roles[tenant.OwnRole(group)]
	if r == nil || r.quota.set() || r.below.weight != 1 {
		return nil
	}
	return r
}

// mergedUsage returns the resources that groups use in their merged roles, both by group and by role.
func (a *Allocator) mergedUsage() map[*role]resource.Quantities {
	usage := map[*role]resource.Quantities{}
	for _, g := range a.roles {
		if g.usage.inOwnRole.Empty() {
			continue
		}
		if own := a.mergedRole(g.name); own != nil {
			usage[g] = g.usage.inOwnRole
			usage[own] = usage[own].Add(g.usage.inOwnRole)
		}
	}
	return usage
}

// regroupClients updates the places of a role's clients in the DRF order, after the role may have been merged or
// separated.
func (a *Allocator) regroupClients(r *role) {
	for _, id := range slices.Sorted(maps.Keys(r.byFramework)) {
		c := r.byFramework[id]
		a.competeAs(c, c.framework.group)
		for _, q := range c.queues {
			a.competeAs(q, q.group)
		}
		a.updateClient(c)
	}
}
