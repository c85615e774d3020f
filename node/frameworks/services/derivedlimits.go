package services

import (
	"reflect"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// 0.7.0 replaced "unlimited" in a definition with a limit that it derived from the group's quota, and did not record
// that. Such a service must not restart when its unchanged file is deployed again.

// keepDerivedLimits returns a new definition with the derived limits of the current one, if nothing else would restart
// the instances. Otherwise it returns next.
func (s *Scheduler) keepDerivedLimits(next *definition.App) *definition.App {
	sv := s.services[next.ID]
	isFromFile := next.Version == "" && next.VersionInfo.LastConfigChange != restartNow
	if sv == nil || sv.App == nil || !isFromFile || !sv.mayHaveDerivedLimits(sv.App) {
		return next
	}
	if s.policy.Directory().Owner(sv.id) == "" && !s.policy.HasQuota(sv.id) {
		return next
	}

	if kept := placement.WithDerivedLimits(next, sv.App); kept.SameRunSpec(sv.App) {
		return kept
	}
	return next
}

// mayHaveDerivedLimits reports whether a definition has the limits of a version that 0.7.0 has stored. Restarts and
// rollbacks copy those into new versions.
func (sv *Service) mayHaveDerivedLimits(a *definition.App) bool {
	if !hasLimits(a) {
		return false
	}
	same := func(x, y definition.PodContainer) bool { return reflect.DeepEqual(x.ResourceLimits, y.ResourceLimits) }
	for n, v := range sv.versions {
		if !sv.marks[n].OwnLimits && slices.EqualFunc(placement.Containers(v), placement.Containers(a), same) {
			return true
		}
	}
	return false
}

func hasLimits(a *definition.App) bool {
	return slices.ContainsFunc(placement.Containers(a), func(c definition.PodContainer) bool {
		return c.ResourceLimits != nil
	})
}
