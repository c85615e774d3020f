package allocator

import (
	"strings"
	"time"

	"muster/offers/resource"
)

// role is a node of the role tree. The root's children are the roles without a slash in their name.
//
// A role competes for offers with its sibling roles, and its share includes its whole subtree. Within a role, the
// role's own frameworks form one group, which competes with the child roles.
type role struct {
	name     string // full path of the role
	parent   *role  // nil for the root
	below    item   // represents the role's subtree in the parent's DRF order
	self     item   // represents the role's own frameworks in this role's DRF order (children)
	children order  // DRF order of the child roles and the role's own frameworks
	clients  order  // DRF order of the role's own frameworks
	quota    quota
	usage    groupUsage

	byFramework map[string]*client // the role's clients, wherever they compete, by framework ID; without their queues

	overdraftUntil moment              // of a top-level node: until when it gets no new holds beyond its deficit
	heldIdle       resource.Quantities // of a top-level node with holds: their free part at the last update

	overrides int // number of clients in the subtree that have their own minimum offer size
	users     int // reference count: clients, child roles, reservations, a quota and a weight
}

func newRole(name string, parent *role) *role {
	r := &role{name: name, parent: parent}
	r.below = item{name: strings.TrimPrefix(name, parent.prefix()), role: r, weight: 1}
	r.self = item{name: ".", role: r, self: true, weight: 1}
	return r
}

// prefix returns the beginning of the names of a role's children. r may be nil.
func (r *role) prefix() string {
	if r == nil || r.parent == nil {
		return ""
	}
	return r.name + "/"
}

// role returns the role with the given name, and creates it and its ancestors if necessary.
func (a *Allocator) role(name string) *role {
	if r := a.roles[name]; r != nil {
		return r
	}
	parent := a.root
	if above := parentName(name); above != "" {
		parent = a.role(above)
	}
	parent.users++
	r := newRole(name, parent)
	a.roles[name] = r
	return r
}

// releaseRole drops a reference to r, and deletes r and its ancestors if they are no longer referenced.
func (a *Allocator) releaseRole(r *role) {
	for r.users--; r.users == 0 && r.parent != nil; r.users-- {
		delete(a.roles, r.name)
		r = r.parent
	}
}

// addCompetitor inserts a client into the DRF order of its role. If the role or any of its ancestors was not competing
// for offers yet, it is also inserted into the DRF order of its parent.
func (r *role) addCompetitor(c *client) {
	r.clients.insert(&c.item)
	if len(r.clients.items) > 1 {
		return
	}
	r.children.insert(&r.self)
	for ; r.parent != nil && len(r.children.items) == 1; r = r.parent {
		r.parent.children.insert(&r.below)
	}
}

// removeCompetitor reverses addCompetitor.
func (r *role) removeCompetitor(c *client) {
	r.clients.remove(&c.item)
	if len(r.clients.items) > 0 {
		return
	}
	r.children.remove(&r.self)
	for ; r.parent != nil && len(r.children.items) == 0; r = r.parent {
		r.parent.children.remove(&r.below)
	}
}

// walk calls visit, in DRF order, for each role that has frameworks that want offers. It skips roles whose quota rank
// is higher than last. If visit returns false, walk stops and returns false.
func (r *role) walk(a *Allocator, last rank, visit func(*role) bool) bool {
	r.children.refresh(a)
	on := true
	r.children.walkRanks(rankOwed, last, func(it *item) bool {
		if it.self {
			on = visit(r)
		} else {
			on = it.role.walk(a, last, visit)
		}
		return on
	})
	return on
}

// walkOwed is like walk, but visits a role only if the role or one of its ancestors has an unmet quota guarantee.
func (r *role) walkOwed(a *Allocator, visit func(*role) bool) bool {
	if r.quota.claims() {
		return r.walk(a, rankOrdinary, visit)
	}
	r.children.refresh(a)
	on := true
	r.children.walkRanks(rankOwed, rankOwed, func(it *item) bool {
		on = it.role.walkOwed(a, visit)
		return on
	})
	return on
}

// each calls a function for every framework in the subtree that competes for offers.
func (r *role) each(do func(*client)) {
	for it := range r.children.all {
		if !it.self {
			it.role.each(do)
			continue
		}
		for it := range r.clients.all {
			do(it.client)
		}
	}
}

// path returns the role tree items from the top-level role or group down to this framework.
func (c *client) path() []*item { return c.pathThrough(c.under) }

func (c *client) pathThrough(parent *role) []*item {
	depth := 2
	for r := parent; r.parent != nil; r = r.parent {
		depth++
	}
	path := make([]*item, depth)
	path[depth-1], path[depth-2] = &c.item, &parent.self
	for r, i := parent, depth-3; r.parent != nil; r, i = r.parent, i-1 {
		path[i] = &r.below
	}
	return path
}

// SetWeight sets the weight of a role or group. When it is compared with its siblings, its share is divided by the
// weight. The default weight is 1. Weights that are not positive are ignored.
func (a *Allocator) SetWeight(now time.Time, name string, weight float64) {
	a.advanceClock(now)
	if !(weight > 0) {
		return
	}
	r := a.role(name)
	r.users++ // keep the role alive until this function returns
	if had, has := r.below.weight != 1, weight != 1; has && !had {
		r.users++
	} else if had && !has {
		a.releaseRole(r)
	}
	r.below.weight = weight
	r.below.touch()
	a.regroupClients(r)
	a.releaseRole(r)
}
