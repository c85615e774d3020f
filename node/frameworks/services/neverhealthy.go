package services

import (
	"muster/node/frameworks/app"
)

// A Compose service can inherit a health check that never passes, such as a worker that uses a web server's image. That
// check cannot distinguish a broken version from a working one. Such a service's instances therefore count as ready
// once they have outlasted the grace period. They are still reported as unhealthy.

// toleratesUnhealthy reports whether a is a Compose service whose unhealthy instances keep running and receive
// traffic. a may be nil.
func toleratesUnhealthy(a *app.App) bool {
	return optionsOf(a).ExcuseNeverHealthy && a.FailOpen && a.KeepsUnhealthy()
}

// recordHealthy records that the health check of a service with failOpen can pass.
func (s *Scheduler) recordHealthy(sv *Service) {
	if !sv.wasHealthy && sv.Active != nil && sv.Active.FailOpen {
		sv.wasHealthy, sv.neverHealthy, s.changed[sv.id] = true, false, true
		s.storeService(sv)
	}
}

// updateNeverHealthy determines whether a service's unhealthy instances count as ready. They do not while they could
// replace an instance that is healthy or has no such check.
func (sv *Service) updateNeverHealthy() {
	if sv.neverHealthy = !sv.wasHealthy && toleratesUnhealthy(sv.Active); !sv.neverHealthy {
		return
	}
	for _, i := range sv.Instances {
		if !i.Dormant && (i.Healthy != nil && *i.Healthy || !toleratesUnhealthy(sv.definitionOf(i))) {
			sv.neverHealthy = false
		}
	}
}

// servesUnhealthy reports whether an instance is ready apart from a health check that has never passed.
func (sv *Service) servesUnhealthy(i *Instance) bool {
	return sv.neverHealthy && i.Healthy != nil && i.running() && i.Killed.IsZero() &&
		(i.Ready || len(sv.definitionOf(i).ReadinessChecks) == 0)
}
