package driver

import (
	"maps"
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// agentDemand tracks the specific agents whose offers the scheduler waits for.
type agentDemand struct {
	wanted  idSets // agent IDs by role
	changed idSets // added, removed or revived since the last Tick
}

// WantAgent sets whether a role needs the offers of an agent, even if the role is not passed to Tick. When an agent
// becomes wanted, its filters are cleared. Repeating a call has no effect. Offers of other agents may still arrive.
func (d *Driver) WantAgent(role, agent string, wanted bool) {
	if d.agents.wanted[role][agent] == wanted {
		return
	}
	d.agents.changed.add(role, agent)
	if wanted {
		d.agents.wanted.add(role, agent)
	} else {
		d.agents.wanted.remove(role, agent)
	}
}

// ReviveAgent is like Revive for one wanted agent.
func (d *Driver) ReviveAgent(role, agent string) { d.agents.changed.add(role, agent) }

// reviveOnlyWanted returns the calls that limit a role to its wanted agents, whatever it was offered before.
func (a *agentDemand) reviveOnlyWanted(role string) []*scheduler.Call {
	return []*scheduler.Call{suppressCall(role), a.reviveCall(role, a.wanted[role])}
}

// reviveChanged returns the call that reports the changes of a role's wanted agents, if there are any.
func (a *agentDemand) reviveChanged(role string) []*scheduler.Call {
	if len(a.changed[role]) == 0 {
		return nil
	}
	return []*scheduler.Call{a.reviveCall(role, a.changed[role])}
}

func (a *agentDemand) reviveCall(role string, agents map[string]bool) *scheduler.Call {
	revive := &scheduler.Call_Revive{Roles: []string{role}}
	for _, agent := range slices.Sorted(maps.Keys(agents)) {
		if id := (&mesos.AgentID{Value: &agent}); a.wanted[role][agent] {
			revive.AgentIds = append(revive.AgentIds, id)
		} else {
			revive.DroppedAgentIds = append(revive.DroppedAgentIds, id)
		}
	}
	return &scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), Revive: revive}
}
