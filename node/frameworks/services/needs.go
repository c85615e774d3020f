package services

import (
	"cmp"
	"maps"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// waitingTasks lists the services that wait for a node for a new instance, the longest-waiting first.
func (s *Scheduler) waitingTasks() (all []placement.Waiting) {
	for _, sv := range slices.SortedFunc(maps.Values(s.starting), compareWaiting) {
		if sv.global == nil && (sv.missing > 0 || slices.ContainsFunc(sv.open, (*slot).needsNode)) {
			a := sv.Active
			if sv.opensCanary() {
				a = sv.App
			}
			request := func() *placement.Request { return placer{Service: sv, now: s.lastSettled}.request(a, 0, false) }
			all = append(all, placement.Waiting{
				Path: sv.id, App: a, Images: sv.imageSupport(a), Tasks: 1, Backlog: sv.starts(), Request: request,
			})
		}
	}
	return all
}

func compareWaiting(a, b *Service) int {
	return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.id, b.id))
}

// mayAddInstances reports whether the service may take unreserved resources of the placer's offers for new instances.
func (p placer) mayAddInstances() bool {
	group := p.batch.Group()
	isFor := func(a *definition.App) bool { return group == p.policy.Directory().QueueOf(p.id, a.Role) }
	return group == "" || isFor(p.Active) || p.opensCanary() && isFor(p.App)
}
