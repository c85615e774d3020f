package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/definition"
)

// past records the definitions that a deployment replaced, so that a group can be rolled back to an earlier version.
type past struct {
	Version  string                     `json:"version"`
	Previous map[string]*definition.App `json:"previous"`
	Groups   GroupChange                `json:"groups,omitempty"`
	definition.DefaultsMark
}

// maxPast is how many deployments the history holds.
const maxPast = 100

func (ns *namespace) recordHistory(d *Deployment) {
	p := past{Version: d.Version, Previous: d.Previous, Groups: d.PreviousGroups}
	ns.past = append(ns.past, p)
	ns.write(pastKeys+p.Version, p)
	for len(ns.past) > maxPast {
		ns.write(pastKeys+ns.past[0].Version, nil)
		ns.past = slices.Delete(ns.past, 0, 1)
	}
}

// inHistory reports whether a rollback of a group could restore a definition.
func (ns *namespace) inHistory(a *definition.App) bool {
	return slices.ContainsFunc(ns.past, func(p past) bool {
		return p.Previous[a.ID] != nil && p.Previous[a.ID].Version == a.Version
	})
}

func anyWithin[V any](m map[string]V, group string) bool {
	for id := range m {
		if Within(id, group) {
			return true
		}
	}
	return false
}

// GroupVersions returns the versions to which a group can be rolled back, newest first.
func (s *Scheduler) GroupVersions(group string) (out []string) {
	for _, p := range slices.Backward(s.namespace.past) {
		if group == "/" || anyWithin(p.Previous, group) || anyWithin(p.Groups, group) {
			out = append(out, p.Version)
		}
	}
	if g, _ := s.Group(group); len(out) == 0 && g.Version != "" { // no deployment in the history has changed the group
		return []string{g.Version}
	}
	return out
}

// changesSince finds the members of a group that changed after the given version, and returns their state at that
// version. It returns false if the version is not in the history.
func (ns *namespace) changesSince(group, version string) (Update, bool) {
	known := slices.ContainsFunc(ns.past, func(p past) bool { return p.Version == version })
	if g, _ := ns.Group(group); !known && (version == "" || version != g.Version) {
		return Update{}, false
	}
	u := Update{Services: Change{}, Groups: GroupChange{}}
	for _, p := range slices.Backward(ns.past) {
		if p.Version <= version {
			break
		}
		for id, before := range p.Previous {
			if id != group && Within(id, group) {
				u.Services[id] = before
			}
		}
		for id, before := range p.Groups {
			if Within(id, group) {
				u.Groups[id] = before
			}
		}
	}
	maps.DeleteFunc(u.Services, func(id string, before *definition.App) bool { return before == nil && ns.App(id) == nil })
	return u, true
}

// GroupAt returns the definitions that a group held at a version. It returns false if the history does not hold that
// version, or if the group did not exist then.
func (s *Scheduler) GroupAt(group, version string) (GroupStatus, bool) {
	u, known := s.namespace.changesSince(group, version)
	if !known {
		return GroupStatus{}, false
	}
	out := GroupStatus{Groups: map[string]Group{}}
	for _, id := range append(s.namespace.tree.below(group), group) {
		if _, changed := u.Services[id]; !changed && id != group {
			u.Services[id] = s.App(id)
		}
		_, changed := u.Groups[id]
		if g, stored := s.namespace.groups[id]; stored && !changed {
			u.Groups[id] = &g
		}
	}
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		if a := u.Services[id]; a != nil {
			out.Services = append(out.Services, Status{App: a})
		}
	}
	for id, g := range u.Groups {
		if g != nil {
			out.Groups[id] = Group{g.Dependencies, g.EnforceRole, min(g.Version, version)}
		}
	}
	existed := group == "/" || len(out.Services)+len(out.Groups) > 0
	g := out.Groups[group]
	g.Version = version
	out.Groups[group] = g
	return out, existed
}

// RollbackUpdate returns the update that rolls a group back to a version. It returns false if the version is not in the
// history, or if the group did not exist at that version. A rollback therefore never deletes the group.
func (s *Scheduler) RollbackUpdate(group, version string) (Update, bool) {
	if _, existed := s.GroupAt(group, version); !existed {
		return Update{}, false
	}
	return s.namespace.changesSince(group, version)
}
