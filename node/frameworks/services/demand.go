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
	if sv.starting[sv.id] != nil && sv.global == nil {
		roles = []string{sv.Active.Role}
		for _, sl := range sv.open {
			if i := sl.dormant; i != nil && i.Resident() && !slices.Contains(roles, i.Role) {
				roles = append(roles, i.Role)
			}
		}
		if sv.opensCanary() && !slices.Contains(roles, sv.App.Role) {
			roles = append(roles, sv.App.Role)
		}
	} else if sv.Rebalancing && !sv.rebalancer.moving && sv.App != nil && sv.global == nil {
		roles = []string{sv.App.Role}
	}
	var wants map[driver.Want]bool
	forbidden := func(role string) bool { return sv.policy.CheckRole(role) != nil }
	for _, role := range slices.DeleteFunc(roles, forbidden) {
		for _, agent := range sv.wantedAgents() {
			setKey(&wants, driver.Want{Role: role, Agent: agent}, true)
		}
	}
	for _, role := range slices.DeleteFunc(sv.volume.WantedRoles(), forbidden) {
		setKey(&wants, driver.Want{Role: role}, true)
	}
	sv.updateNodeWants()
	sv.demand.Replace(sv.wants, wants)
	sv.wants = wants
	isRevocable := func(a *definition.App) bool { return a != nil && a.Revocable }
	wantsOffers := len(wants)+len(sv.nodeWants) > 0
	setMember(sv.revocableDemand, sv.id, wantsOffers && (isRevocable(sv.Active) || isRevocable(sv.App)))
}

// nodeRoles holds the roles in which a node of a global service needs an offer: that of the definition, and that of
// its volumes if it differs. Either may be empty.
type nodeRoles [2]string

// updateNodeWants requests the offers of the nodes that a global service waits for.
func (sv *Service) updateNodeWants() {
	switch {
	case sv.global == nil || sv.starting[sv.id] == nil:
		sv.dropNodeWants()
	case sv.scope.agents != nil && sv.nodeWants != nil:
		for agent := range sv.scope.agents {
			sv.wantNode(agent, sv.global.waiting[agent])
		}
	default:
		for agent := range sv.nodeWants {
			sv.wantNode(agent, sv.global.waiting[agent])
		}
		for agent, sl := range sv.global.waiting {
			sv.wantNode(agent, sl)
		}
	}
}

func (sv *Service) dropNodeWants() {
	for agent := range sv.nodeWants {
		sv.wantNode(agent, nil)
	}
	sv.nodeWants = nil
}

// wantNode requests the offers that a node's open slot needs. sl is nil if the node has none.
func (sv *Service) wantNode(agent string, sl *slot) {
	before, after := sv.nodeWants[agent], sv.rolesFor(sl)
	if before == after {
		return
	}

	for _, role := range after {
		if role != "" && !slices.Contains(before[:], role) {
			sv.demand.Add(driver.Want{Role: role, Agent: agent}, 1)
		}
	}
	for _, role := range before {
		if role != "" && !slices.Contains(after[:], role) {
			sv.demand.Add(driver.Want{Role: role, Agent: agent}, -1)
		}
	}
	if after == (nodeRoles{}) {
		delete(sv.nodeWants, agent)
	} else {
		setKey(&sv.nodeWants, agent, after)
	}
}

func (sv *Service) rolesFor(sl *slot) (roles nodeRoles) {
	if sl == nil {
		return roles
	}

	roles[0] = sv.definitionFor(sl.index).Role
	if i := sl.dormant; i != nil && i.Resident() && i.Role != roles[0] {
		roles[1] = i.Role
	}
	for n, role := range roles {
		if role != "" && sv.policy.CheckRole(role) != nil {
			roles[n] = ""
		}
	}
	return roles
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
