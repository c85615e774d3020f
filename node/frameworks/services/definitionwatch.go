package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/definition"
)

// A DefinitionWatch keeps a caller's index of all definitions up to date, so that a request need not read them all.
// Use it only on the scheduler's goroutine. The zero value is ready to use.
type DefinitionWatch struct {
	stale map[string]bool // service IDs
}

// Changes returns the IDs of the services whose definitions in use may have changed since the last call, including
// those that no longer exist. If reset is true, the caller must discard its index, and gets all services.
func (w *DefinitionWatch) Changes(s *Scheduler) (ids []string, reset bool) {
	stale := w.stale
	w.stale = map[string]bool{}
	if !slices.Contains(s.watches, w) {
		s.watches = append(s.watches, w)
		return slices.Sorted(maps.Keys(s.services)), true
	}
	maps.Copy(stale, s.changed)
	return slices.Sorted(maps.Keys(stale)), false
}

// notifyWatches records that a service may have changed. It drops a watch that has not been read for so long that a
// reset is cheaper.
func (s *state) notifyWatches(id string) {
	const leastBacklog = 16
	s.watches = slices.DeleteFunc(s.watches, func(w *DefinitionWatch) bool {
		w.stale[id] = true
		return len(w.stale) > 2*len(s.services)+leastBacklog
	})
}

// DefinitionsInUse returns a service's latest definition, and the earlier ones that are still in effect, have
// instances, or would be restored by a rollback. The order is unspecified.
func (s *Scheduler) DefinitionsInUse(id string) (all []*definition.App) {
	sv := s.services[id]
	if sv == nil {
		return nil
	}
	add := func(a *definition.App) {
		if a != nil && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	add(sv.App)
	add(sv.Active)
	add(sv.rollbackTarget())
	for _, i := range sv.Instances {
		add(sv.definitionOf(i))
	}
	return all
}
