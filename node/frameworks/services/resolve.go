package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/app"
)

// resolve fills in the cluster-dependent defaults of each definition in c. It modifies c in place.
func (s *Scheduler) resolve(c Change) error {
	added := s.addedBy(c)
	exists := func(id string) bool {
		_, isGroup := s.Group(id)
		return isGroup || s.defined(c, id) || added.children[id] != nil
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] == nil {
			continue
		}
		cluster := app.ResolveContext{Previous: s.App(id), Exists: exists, DefaultNetwork: s.policy.DefaultNetwork}
		resolved, err := c[id].Resolve(cluster)
		if err != nil {
			return err
		}
		c[id] = resolved
	}
	return nil
}
