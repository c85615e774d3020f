package services

import (
	"maps"
	"slices"
)

// demand counts, for each role, the services and releases that wait for its offers.
type demand map[string]int

func (d demand) add(role string) { d[role]++ }

func (d demand) remove(role string) {
	if d[role]--; d[role] == 0 {
		delete(d, role)
	}
}

// wantedRoles returns the roles that need offers.
func (s *Scheduler) wantedRoles() []string { return slices.Collect(maps.Keys(s.demand)) }

// updateDemand makes a service's part of the demand match its open slots. A dormant instance needs offers for the
// role that created its volumes, which is not the service's if that has changed.
func (s *Scheduler) updateDemand(sv *Service) {
	var roles []string
	if s.starting[sv.id] != nil {
		roles = []string{sv.Active.Role}
		for _, sl := range sv.open {
			if i := sl.dormant; i != nil && i.resident() && !slices.Contains(roles, i.Role) {
				roles = append(roles, i.Role)
			}
		}
		roles = slices.DeleteFunc(roles, func(role string) bool { return s.policy.CheckRole(role) != nil })
	}
	for _, role := range roles {
		s.demand.add(role)
	}
	for _, role := range sv.roles {
		s.demand.remove(role)
	}
	sv.roles = roles
}
