package services

import (
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/runner/driver"
)

// A stored definition can become unusable because validation has become stricter since it was stored, or because the
// cluster's settings have changed. The scheduler then quarantines the service: it starts and replaces no instances,
// but leaves running instances alone. A quarantined service can still be scaled down, corrected or deleted. Other
// services are not affected.

// checkDefinition validates a service's active definition if the definition has changed. It quarantines the service if
// the definition is invalid, and lifts the quarantine otherwise.
func (u updater) checkDefinition() {
	if u.App != nil && u.Active == u.checked {
		return
	}
	u.checked = u.Active
	u.liftQuarantine()
	if u.App != nil && u.Active != nil {
		if err := u.policy.Validate(u.Active); err != nil {
			u.quarantine(err)
		} else if u.inCanary() {
			if err := u.policy.Validate(u.App); err != nil {
				u.quarantine(err)
			}
		}
	}
}

// quarantine stops a service from starting tasks until its definition changes.
func (sv *Service) quarantine(reason error) {
	sv.problem, sv.checked = reason.Error(), sv.Active
	sv.problems[sv.id] = sv.problem
}

func (sv *Service) liftQuarantine() {
	sv.problem = ""
	delete(sv.problems, sv.id)
}

// quarantineOnPanic recovers from a panic and quarantines the service that was being processed, so that other services
// are not affected. Defer it in each function that processes a single service.
func (sv *Service) quarantineOnPanic() {
	if p := recover(); p != nil {
		sv.quarantine(fmt.Errorf("internal error: %v", p))
		sv.open, sv.missing = nil, 0
		if sv.global != nil {
			sv.global.waiting = nil
		}
		delete(sv.starting, sv.id)
		sv.updateDemand()
	}
}

// maySkip reports whether a deployment may continue without waiting for a service. It may if the service is quarantined
// and no service in a later step depends on it.
func (s *Scheduler) maySkip(d *Deployment, sv *Service) bool {
	return sv.problem != "" && sv.checked == sv.Active && !s.neededLater(d, sv)
}

// neededLater reports whether a service in a deployment's later steps depends on sv.
func (s *Scheduler) neededLater(d *Deployment, sv *Service) bool {
	var pending []vertex
	for _, step := range d.Steps[d.Current+1:] {
		for _, a := range step.Actions {
			pending = append(pending, vertex{a.App, serviceVertex})
		}
	}
	graph, visited := s.namespace.dependencyGraph(nil), map[vertex]bool{}
	for len(pending) > 0 {
		v := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if !visited[v] {
			visited[v], pending = true, append(pending, graph.successors(v)...)
		}
	}
	return visited[vertex{sv.id, serviceVertex}]
}

// Problems returns the quarantined services and the stored entries that cannot be read, sorted by ID.
func (s *Scheduler) Problems() (out []driver.Problem) {
	out = s.storage.Problems()
	for id, reason := range s.problems {
		out = append(out, driver.Problem{ID: id, Reason: reason})
	}
	slices.SortFunc(out, func(a, b driver.Problem) int { return strings.Compare(a.ID, b.ID) })
	return out
}
