package allocator

import (
	"strings"

	"muster/offers/resource"
	"muster/offers/tenant"
)

// A group is a top-level node of the role tree, whose name begins with a slash. Its frameworks and queues compete under
// it, although their resources are allocated to a default role. That role's share leaves out what the groups use.

func isGroup(name string) bool { return len(name) > 1 && name[0] == '/' }

// groupUsage is the usage that the caller has counted toward groups. Groups and default roles have one.
type groupUsage struct {
	byFramework map[string]resource.Quantities
	inGroups    resource.Quantities // of a default role: the part of its allocation that belongs to groups
	inRoles     resource.Quantities // of a group: the part of its allocation that is in other than the default roles
	inOwnRole   resource.Quantities // of a group: the part of inRoles that is in its own role
	offered     resource.Quantities // of a group: the part of its allocation that is only offered
}

// CountUsage adds the resources of a framework's task to a group's share, or subtracts them if sign is -1.
// Work in a named role counts too, or a team could get two shares. Revocable resources count toward no share.
func (a *Allocator) CountUsage(framework, group string, used resource.Set, sign int) {
	if !isGroup(group) {
		return
	}
	for _, name := range used.AllocatedRoles() {
		part, g := used.AllocatedTo(name), a.role(group)
		ordinary := part.NonRevocable().Quantities()
		g.self.allocated = addOrSub(g.self.allocated, ordinary, sign)
		g.below.allocated = g.self.allocated
		if tenant.IsDefaultRole(name) {
			r, all := a.role(name), part.Quantities()
			r.usage.inGroups = addOrSub(r.usage.inGroups, all, sign)
			a.countFramework(r, framework, all, sign)
		} else {
			g.usage.inRoles = addOrSub(g.usage.inRoles, ordinary, sign)
		}
		if name == tenant.OwnRole(group) && !tenant.IsDefaultRole(name) {
			g.usage.inOwnRole = addOrSub(g.usage.inOwnRole, ordinary, sign)
		}
		a.countFramework(g, framework, ordinary, sign)
	}
}

// CountOffer is like CountUsage for an offer, which moves a group back in the DRF order but does not count as its use.
func (a *Allocator) CountOffer(framework, group string, offered resource.Set, sign int) {
	if !isGroup(group) || offered.Empty() {
		return
	}
	usage := &a.role(group).usage
	usage.offered = addOrSub(usage.offered, offered.NonRevocable().Quantities(), sign)
	a.CountUsage(framework, group, offered, sign)
}

// countFramework updates a framework's part of a node's groupUsage. Each counted task or offer keeps the node alive.
func (a *Allocator) countFramework(r *role, framework string, q resource.Quantities, sign int) {
	if r.usage.byFramework == nil {
		r.usage.byFramework = map[string]resource.Quantities{}
	}
	sum := addOrSub(r.usage.byFramework[framework], q, sign)
	if r.usage.byFramework[framework] = sum; sum.Empty() {
		delete(r.usage.byFramework, framework)
	}
	r.self.touch()
	r.below.touch()
	if sign > 0 {
		r.users++
	} else {
		a.releaseRole(r)
	}
}

func addOrSub(sum, q resource.Quantities, sign int) resource.Quantities {
	if sign > 0 {
		return sum.Add(q)
	}
	return sum.Sub(q)
}

// competeAs moves a client to the DRF order of a group, or to that of its role if group is none or the role has a
// share of its own. The caller must then call updateClient.
func (a *Allocator) competeAs(c *client, group string) {
	under := c.role
	if isGroup(group) && (tenant.IsDefaultRole(c.role.name) || a.mergedRole(group) == c.role) {
		under = a.role(group)
	}
	if under == c.under {
		return
	}
	if c.in != nil {
		c.under.removeCompetitor(c)
	}
	if under != c.role {
		under.users++
	}
	if c.under != c.role {
		a.releaseRole(c.under)
	}
	c.under = under
}

// visitGroup is like visitRole for a group, whose clients can have different roles.
func (r *run) visitGroup(g *role) bool {
	g.clients.refresh(r.Allocator)
	for _, it := range g.clients.items {
		r.selectRole(it.client.role)
		if r.consider(it.client) && r.agent.available.Empty() {
			return false
		}
	}
	return true
}

// parentName returns the name of a node's parent, or "" for a top-level role or a group.
func parentName(name string) string {
	if isGroup(name) {
		return ""
	}
	return name[:max(0, strings.LastIndexByte(name, '/'))]
}

// top returns the group or top-level role in whose subtree r is.
func (r *role) top() *role {
	for r.parent.parent != nil {
		r = r.parent
	}
	return r
}

// isAhead reports whether c has a smaller share than other where their paths in the role tree part.
func (a *Allocator) isAhead(c, other *client) bool {
	mine, theirs := c.path(), other.path()
	for i := range min(len(mine), len(theirs)) {
		if mine[i] != theirs[i] {
			return mine[i].fairness(a).share < theirs[i].fairness(a).share
		}
	}
	return false
}
