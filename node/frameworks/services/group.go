package services

import (
	"maps"
	"slices"
	"time"
)

// namespace holds what services share: their groups, IDs and ports, and the history of their changes.
type namespace struct {
	*state
	groups       map[string]Group
	tree         idTree
	servicePorts portUsers
	addresses    addressUsers
	past         []past // oldest first
}

// Group holds the properties of a group. The members of a group are the services and groups whose IDs are nested under
// the group's ID, as /shop/web is under /shop. A group that has members exists even without a stored Group, which it
// may lack until the next change of a member.
type Group struct {
	Dependencies []string `json:"dependencies,omitempty"` // inherited by all members
	EnforceRole  bool     `json:"enforceRole,omitempty"`  // members must use the resource role named after the group
	Version      string   `json:"version,omitempty"`      // version of the last deployment that changed the group or a member
}

// Equal reports whether two groups differ at most in their versions.
func (g Group) Equal(other Group) bool {
	return g.EnforceRole == other.EnforceRole && slices.Equal(g.Dependencies, other.Dependencies)
}

// GroupChange holds new properties for some groups. A nil value deletes the group, but not its members.
type GroupChange map[string]*Group

// Group returns the properties of a group and whether it exists.
func (ns *namespace) Group(id string) (Group, bool) {
	g, stored := ns.groups[id]
	if id == "/" && len(ns.past) > 0 {
		g.Version = ns.past[len(ns.past)-1].Version
	}
	return g, stored || id == "/" || ns.tree.children[id] != nil
}

// Children returns the IDs of the services and groups directly below a group, sorted.
func (ns *namespace) Children(group string) []string {
	return slices.Sorted(maps.Keys(ns.tree.children[group]))
}

// GroupMembers returns the IDs of all services and all groups below a group, sorted.
func (s *Scheduler) GroupMembers(group string) (services, groups []string) {
	for _, id := range s.namespace.tree.below(group) {
		if s.App(id) != nil {
			services = append(services, id)
		}
		if _, exists := s.Group(id); exists {
			groups = append(groups, id)
		}
	}
	return services, groups
}

// indexGroup sets or deletes a group in memory.
func (ns *namespace) indexGroup(id string, g *Group) {
	if g == nil {
		delete(ns.groups, id)
	} else {
		ns.groups[id] = *g
	}
	ns.indexID(id)
}

// swapGroups applies a group change in memory, and returns the inverse change.
func (ns *namespace) swapGroups(c GroupChange) GroupChange {
	previous := GroupChange{}
	for id, g := range c {
		previous[id] = nil
		if old, stored := ns.groups[id]; stored {
			previous[id] = &old
		}
		ns.indexGroup(id, g)
	}
	return previous
}

// defined reports whether a service will exist after a change has been applied.
func (ns *namespace) defined(c Change, id string) bool {
	if next, changed := c[id]; changed {
		return next != nil
	}
	return ns.App(id) != nil
}

// groupChanges returns the changes that an update makes to the stored groups. These include creating the missing parent
// groups of all affected IDs, so that a group still exists after its last member is deleted. As in Marathon, a new
// service replaces a group with the same ID if that group contains no services.
func (ns *namespace) groupChanges(u Update) (GroupChange, error) {
	c := GroupChange{}
	maps.Copy(c, u.Groups)
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		// Check only new services, because a stored service may already have the ID of a group.
		if u.Services[id] == nil || ns.App(id) != nil {
			continue
		}
		if err := ns.checkAncestors(u.Services, id); err != nil {
			return nil, err
		}
		for _, member := range append(ns.tree.below(id), id) {
			if c[member] != nil || member != id && ns.defined(u.Services, member) {
				return nil, nameConflict(id)
			}
			c[member] = nil
		}
	}
	for _, id := range slices.Sorted(maps.Keys(u.Groups)) {
		if _, exists := ns.Group(id); exists || u.Groups[id] == nil {
			continue
		}
		if ns.defined(u.Services, id) {
			return nil, nameConflict(id)
		}
		if err := ns.checkAncestors(u.Services, id); err != nil {
			return nil, err
		}
	}
	for id := range ancestors(slices.Collect(maps.Keys(u.Services)), slices.Collect(maps.Keys(u.Groups))) {
		_, named := c[id]
		if _, stored := ns.groups[id]; !named && !stored && !ns.defined(u.Services, id) {
			c[id] = &Group{}
		}
	}
	maps.DeleteFunc(c, func(id string, g *Group) bool {
		old, stored := ns.groups[id]
		return g == nil && !stored || g != nil && (stored || id == "/") && g.Equal(old)
	})
	return c, nil
}

// checkAncestors returns an error if a new service or group would be nested under the ID of a service.
func (ns *namespace) checkAncestors(c Change, id string) error {
	for id = Parent(id); id != "/"; id = Parent(id) {
		if ns.defined(c, id) {
			return nameConflict(id)
		}
	}
	return nil
}

func nameConflict(id string) error {
	return invalid("/id", "Groups and Applications may not have the same identifier: %s would be both", id)
}

// ancestors returns the groups that contain any of the given IDs, except for the root group. It skips IDs that exceed
// the length limit, because no groups are stored for such IDs.
func ancestors(lists ...[]string) map[string]bool {
	out := map[string]bool{}
	for _, id := range slices.Concat(lists...) {
		if len(id) > maxGroupPath {
			continue
		}
		for id = Parent(id); id != "/" && !out[id]; id = Parent(id) {
			out[id] = true
		}
	}
	return out
}

// storeGroups stores every group that a deployment affects, directly or through its members, and sets the group's
// version to that of the deployment.
func (ns *namespace) storeGroups(d *Deployment) {
	changed := slices.Collect(maps.Keys(d.PreviousGroups))
	for _, id := range slices.AppendSeq(changed, maps.Keys(ancestors(d.Apps(), changed))) {
		if g, stored := ns.groups[id]; stored {
			g.Version = d.Version
			ns.groups[id] = g
			ns.write(groupKeys+id, g)
		} else if d.PreviousGroups[id] != nil {
			ns.write(groupKeys+id, nil)
		}
	}
}

// GroupStatus is a group with all its members. It shares no mutable state with the Scheduler.
type GroupStatus struct {
	Services []Status         // sorted by ID
	Groups   map[string]Group // this group and its subgroups, by ID; groups that are not stored may be missing
}

// GroupStatus returns a group with all its members, and whether it exists.
func (s *Scheduler) GroupStatus(now time.Time, id string) (GroupStatus, bool) {
	g, exists := s.Group(id)
	out := GroupStatus{Groups: map[string]Group{id: g}}
	services, groups := s.GroupMembers(id)
	for _, member := range services {
		out.Services = append(out.Services, s.services[member].status(now))
	}
	for _, member := range groups {
		out.Groups[member] = s.namespace.groups[member]
	}
	return out, exists
}

// Group returns the properties of a group and whether it exists.
func (s *Scheduler) Group(id string) (Group, bool) { return s.namespace.Group(id) }

// Children returns the IDs of the services and groups directly below a group, sorted.
func (s *Scheduler) Children(group string) []string { return s.namespace.Children(group) }
