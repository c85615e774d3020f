package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// demand counts, for each role, the services and pending volume releases that need offers for that role.
type demand map[string]int

func (d demand) add(role string) { d[role]++ }

func (d demand) remove(role string) {
	if d[role]--; d[role] == 0 {
		delete(d, role)
	}
}

// wantedRoles returns the roles that need offers.
func (s *Scheduler) wantedRoles() []string { return slices.Collect(maps.Keys(s.demand)) }

// updateDemand records the roles for which a service needs offers. An instance with existing volumes needs offers for
// the role that created them, even if the service's role has changed since.
func (s *Scheduler) updateDemand(sv *Service) {
	var roles []string
	if s.starting[sv.id] != nil {
		roles = []string{sv.Active.Role}
		for _, sl := range sv.open {
			if i := sl.dormant; i != nil && i.resident() && !slices.Contains(roles, i.Role) {
				roles = append(roles, i.Role)
			}
		}
		if sv.opensCanary() && !slices.Contains(roles, sv.App.Role) {
			roles = append(roles, sv.App.Role)
		}
	} else if sv.Rebalancing && !sv.rebalancer.moving && sv.App != nil {
		roles = []string{sv.App.Role}
	}
	roles = append(roles, sv.moveRoles()...)
	roles = slices.DeleteFunc(roles, func(role string) bool { return s.policy.CheckRole(role) != nil })
	for _, role := range roles {
		s.demand.add(role)
	}
	for _, role := range sv.roles {
		s.demand.remove(role)
	}
	sv.roles = roles
	isRevocable := func(a *app.App) bool { return a != nil && a.Revocable }
	if delete(s.revocableDemand, sv.id); len(roles) > 0 && (isRevocable(sv.Active) || isRevocable(sv.App)) {
		s.revocableDemand[sv.id] = true
	}
}

// Demand returns the instances that wait for offers.
func (s *Scheduler) Demand() (all []placement.Demand) {
	for _, id := range slices.Sorted(maps.Keys(s.starting)) {
		all = append(all, placement.Demand{Path: id, App: s.starting[id].Active, Tasks: s.starting[id].starts()})
	}
	return all
}
