package services

import (
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/app"
)

// Group is what a group has besides the services whose IDs are below its own.
type Group struct {
	Dependencies []string `json:"dependencies,omitempty"` // of all that is below it
	EnforceRole  bool     `json:"enforceRole,omitempty"`
}

func (g Group) empty() bool { return len(g.Dependencies) == 0 && !g.EnforceRole }

// SetGroup gives a group other properties.
func (s *Scheduler) SetGroup(id string, g Group) {
	if old, known := s.groups[id]; known && slices.Equal(old.Dependencies, g.Dependencies) && old.EnforceRole == g.EnforceRole || !known && g.empty() {
		return
	}
	if g.empty() {
		delete(s.groups, id)
		s.write(groupKeys+id, nil)
		return
	}
	s.groups[id] = g
	s.write(groupKeys+id, g)
}

// inRole returns a definition with the role that its top-level group enforces, which has the group's name.
func (s *Scheduler) inRole(a *app.App) *app.App {
	if a == nil {
		return nil
	}
	top, _, below := strings.Cut(strings.TrimPrefix(a.ID, "/"), "/")
	if !below || !s.groups["/"+top].EnforceRole || a.Role == top {
		return a
	}
	next := *a
	next.Role = top
	return &next
}

// Groups returns those that have properties.
func (s *Scheduler) Groups() map[string]Group { return maps.Clone(s.groups) }

// dependencies of a service are its own, and those of the groups that it is in.
func (s *Scheduler) dependencies(a *app.App) []string {
	out := slices.Clone(a.Dependencies)
	for id, g := range s.groups {
		if Within(a.ID, id) {
			out = append(out, g.Dependencies...)
		}
	}
	return out
}

// Within: an ID is a group's or service's, or below it.
func Within(id, group string) bool {
	return group == "/" || id == group || strings.HasPrefix(id, group+"/")
}

// circle names services that depend on each other after a change, "" if none do.
func (s *Scheduler) circle(c Change) string {
	depends := func(a *app.App) bool { return a != nil && len(s.dependencies(a)) > 0 }
	if !slices.ContainsFunc(slices.Collect(maps.Values(c)), depends) {
		return ""
	}
	next := map[string]*app.App{}
	for id, sv := range s.services {
		next[id] = sv.App
	}
	maps.Copy(next, c)
	done := map[string]bool{}
	var visit func(id string, path []string) string
	visit = func(id string, path []string) string {
		if at := slices.Index(path, id); at >= 0 {
			return strings.Join(append(path[at:], id), " → ")
		}
		if done[id] || next[id] == nil {
			return ""
		}
		for _, d := range s.dependencies(next[id]) {
			for _, other := range slices.Sorted(maps.Keys(next)) {
				if Within(other, d) {
					if found := visit(other, append(slices.Clip(path), id)); found != "" {
						return found
					}
				}
			}
		}
		done[id] = true
		return ""
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if found := visit(id, nil); found != "" {
			return found
		}
	}
	return ""
}

// past is what a deployment has changed, so that one can go back to before it.
type past struct {
	Version  string              `json:"version"`
	Previous map[string]*app.App `json:"previous"`
}

// maxPast are kept.
const maxPast = 100

func (s *Scheduler) remember(d *Deployment) {
	p := past{d.Version, d.Previous}
	s.past = append(s.past, p)
	s.write(pastKeys+p.Version, p)
	for len(s.past) > maxPast {
		s.write(pastKeys+s.past[0].Version, nil)
		s.past = s.past[1:]
	}
}

// GroupVersions are those that one can go back to, newest first.
func (s *Scheduler) GroupVersions(group string) (out []string) {
	for _, p := range slices.Backward(s.past) {
		for id := range p.Previous {
			if Within(id, group) {
				out = append(out, p.Version)
				break
			}
		}
	}
	return out
}

// Back is the change that makes a group what it was at a version, false if that is not known any more.
func (s *Scheduler) Back(group, version string) (Change, bool) {
	if !slices.ContainsFunc(s.past, func(p past) bool { return p.Version == version }) {
		return nil, false
	}
	c := Change{}
	for _, p := range slices.Backward(s.past) {
		if p.Version <= version {
			break
		}
		for id, before := range p.Previous {
			if Within(id, group) {
				c[id] = before
			}
		}
	}
	maps.DeleteFunc(c, func(id string, before *app.App) bool { return before == nil && s.App(id) == nil })
	return c, true
}

// Cancel ends a deployment. What it has not come to stays as it was; with undo, all that it has changed
// is changed back, by another deployment.
func (s *Scheduler) Cancel(id string, undo bool) (Change, error) {
	at := slices.IndexFunc(s.deployments, func(d *Deployment) bool { return d.ID == id })
	if at < 0 {
		return nil, ErrUnknown
	}
	d := s.deployments[at]
	if undo {
		c := Change{}
		for id, before := range d.Previous {
			if before != nil || s.App(id) != nil {
				c[id] = before
			}
		}
		return c, nil
	}
	for _, id := range d.Apps() {
		if sv := s.services[id]; sv.App != sv.Active && sv.Active != nil && sv.App != nil {
			s.define(sv, sv.Active)
			s.storeService(sv)
		}
	}
	s.drop(d)
	return nil, nil
}
