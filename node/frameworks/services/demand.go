package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// updateDemand records the roles for which a service needs offers. An instance with existing volumes needs offers for
// the role that created them, even if the service's role has changed since.
func (sv *Service) updateDemand() {
	var roles []string
	if sv.starting[sv.id] != nil {
		roles = []string{sv.Active.Role}
		for _, sl := range sv.open {
			if i := sl.dormant; i != nil && i.Resident() && !slices.Contains(roles, i.Role) {
				roles = append(roles, i.Role)
			}
		}
		if sv.opensCanary() && !slices.Contains(roles, sv.App.Role) {
			roles = append(roles, sv.App.Role)
		}
	} else if sv.Rebalancing && !sv.rebalancer.moving && sv.App != nil {
		roles = []string{sv.App.Role}
	}
	agents, wants := sv.wantedAgents(), map[driver.Want]bool{}
	if sv.global != nil {
		agents = slices.Collect(maps.Keys(sv.global.waiting))
	}
	forbidden := func(role string) bool { return sv.policy.CheckRole(role) != nil }
	for _, role := range slices.DeleteFunc(roles, forbidden) {
		for _, agent := range agents {
			wants[driver.Want{Role: role, Agent: agent}] = true
		}
	}
	for _, role := range slices.DeleteFunc(sv.volume.WantedRoles(), forbidden) {
		wants[driver.Want{Role: role}] = true
	}
	sv.demand.Replace(sv.wants, wants)
	sv.wants = wants
	isRevocable := func(a *definition.App) bool { return a != nil && a.Revocable }
	setMember(sv.revocableDemand, sv.id, len(wants) > 0 && (isRevocable(sv.Active) || isRevocable(sv.App)))
}

// Demand returns the instances that wait for offers.
func (s *Scheduler) Demand() (all []placement.Demand) {
	for _, id := range slices.Sorted(maps.Keys(s.starting)) {
		all = append(all, placement.Demand{Path: id, App: s.starting[id].Active, Tasks: s.starting[id].starts()})
	}
	return all
}

// revive requests another offer like o, without the delay that follows a declined one.
func (sv *Service) revive(o *placement.Offer) {
	if sv.global != nil {
		sv.driver.ReviveAgent(o.Role, o.Node.Agent)
	} else {
		sv.driver.Revive()
	}
}
