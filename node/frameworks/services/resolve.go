package services

import (
	"maps"
	"path"
	"slices"

	"muster/node/frameworks/app"
)

// resolve fills in the defaults of a change's definitions that depend on the cluster. It modifies c.
func (s *Scheduler) resolve(c Change) error {
	var ids map[string]bool // built on demand, because only relative dependencies need it
	exists := func(id string) bool {
		if ids == nil {
			ids = s.idsAfter(c)
		}
		return ids[id]
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] == nil {
			continue
		}
		resolved, err := c[id].Resolve(app.Context{Previous: s.App(id), Exists: exists})
		if err != nil {
			return err
		}
		c[id] = resolved
	}
	return nil
}

// idsAfter returns the IDs of the services that exist after a change, and of the groups that contain them.
func (s *Scheduler) idsAfter(c Change) map[string]bool {
	ids := map[string]bool{}
	add := func(id string, a *app.App) {
		for ; a != nil && id != "/" && !ids[id]; id = path.Dir(id) {
			ids[id] = true
		}
	}
	for id, a := range c {
		add(id, a)
	}
	for id, sv := range s.services {
		if _, changed := c[id]; !changed {
			add(id, sv.App)
		}
	}
	return ids
}
