package services

import (
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// leavesFailedDisk reports whether an instance is replaced because its node's disk has failed. No user has requested
// that, so it stays if it would leave data behind.
func (sv *Service) leavesFailedDisk(i *Instance) bool {
	a := sv.Active
	return i.Evacuation == driver.DiskFailure && a != nil && !a.IsGlobal() && !i.Resident() && !writesToNode(a) &&
		sv.volume.AgentOfCopy(i) != i.Agent
}

// awaitsOtherNode reports whether an instance that must stop before its replacement starts keeps running on a failed
// disk, because no other node is eligible for the replacement.
func (u updater) awaitsOtherNode(c *census, i *Instance) bool {
	if i.Evacuation != driver.DiskFailure || c.replacementOf(i) != nil {
		return false
	}
	u.agentTable.Refresh()
	matches := placement.Matcher(u.Active)
	for agent, m := range u.agentTable.ByID {
		if m.State == agents.Active && u.driver.Evacuation(agent) == driver.NoEvacuation && matches(m.Node) {
			return false
		}
	}
	u.recheck = driver.Earliest(u.recheck, u.now.Add(agents.PollInterval))
	return true
}

// writesToNode reports whether a definition mounts a group volume, a host path or a driver's volume for writing.
func writesToNode(a *definition.App) bool {
	if a.Pod != nil {
		return slices.ContainsFunc(a.Pod.Volumes, func(v definition.PodVolume) bool { return v.Host != "" })
	}
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, func(v definition.Volume) bool {
		return v.Mode != "RO" && (v.GroupVolume != "" || v.HostPath != "" || v.External != nil && v.AsCSI() == nil)
	})
}
