package services

import (
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// This file keeps a replacement on the node of the instance that it replaces, if clients use that node's address.

// dependsOnNodeAddress reports whether clients would notice that an instance has moved. Ordinary services have the host
// network and preserve client addresses by default, so those count only in a Compose project.
func dependsOnNodeAddress(a *definition.App) bool {
	if a.IsGlobal() || a.IsResident() {
		return false
	}
	inProject := optionsOf(a).ProjectNetworks
	return inProject && a.NetworkMode() == definition.HostNetwork || slices.ContainsFunc(a.Publish, func(p definition.Published) bool {
		preserves := p.ClientAddress == "" || p.ClientAddress == definition.PreserveClientAddress
		return p.Nodes == definition.InstanceNodes || inProject && preserves
	})
}

// recordPreviousAgent stores the agent of an instance that is being deleted. Compose recreates a container by scaling
// its service to zero, after which the slot is empty. The stopped definition has no published ports, so it does not
// show whether the agent matters.
func (sv *Service) recordPreviousAgent(i *Instance) {
	if i.Agent != "" {
		setKey(&sv.previousAgents, i.Index, i.Agent)
	}
}

// previousAgent returns the agent on which a slot's next task should start, or "".
func (p placer) previousAgent(a *definition.App, sl *slot) string {
	if len(sl.all) == 0 {
		return p.previousAgents[sl.index]
	}
	i := slices.MaxFunc(sl.all, func(a, b *Instance) int { return a.Staged.Compare(b.Staged) })
	holdsPorts := !i.Dormant && a.NetworkMode() == definition.HostNetwork
	if holdsPorts || i.Failing || i.MoveTo != "" || p.leavesFailedDisk(i) {
		return ""
	}
	return i.Agent
}

// placeOnPreviousNodes starts tasks on the nodes of their predecessors. It returns the slots that may use any node.
// A slot waits for one round of offers at most, and only for a node that is available.
func (p placer) placeOnPreviousNodes(r *placement.Request, slots []*slot) (rest []*slot, err error) {
	p.agentTable.Refresh()
	matches := placement.Matcher(r.App)
	for _, sl := range slots {
		agent := p.previousAgent(r.App, sl)
		m, known := p.agentTable.ByID[agent]
		_, hasFailed := p.failures[agent]
		if !known || hasFailed || m.State != agents.Active || !matches(m.Node) ||
			p.driver.Evacuation(agent) != driver.NoEvacuation ||
			p.storage.Homes(p.id).HasLeft(p.volume.GroupMounts(), agent) {
			rest = append(rest, sl)
		} else if o := p.offerOn(agent, r); o != nil {
			if err := p.launchOn(r, o, sl); err != nil {
				return nil, err
			}
		} else if p.now.Sub(p.since).Abs() >= offerWait {
			rest = append(rest, sl)
		}
	}
	return rest, nil
}
