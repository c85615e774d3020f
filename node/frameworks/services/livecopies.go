package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/extension/composelabel"
)

// This file finds the nodes that have the live copies of a tracked group volume.

// adoptLiveCopies adds an instance for each node on which the users have the volume. It is Provisional until the node
// has confirmed that. The data stays where it is, and its tasks keep running.
func (u updater) adoptLiveCopies() {
	if slices.ContainsFunc(u.moves, isActive) && len(u.Instances) == 0 {
		return
	}
	taken := map[string]bool{} // agent IDs and host names
	for _, i := range u.Instances {
		taken[i.Agent], taken[i.Host] = true, true
	}
	for _, v := range u.unusedCopies() {
		taken[v.Agent] = taken[v.Agent] || v.State == Incoming || v.State == Retained && v.record.Generation > 0
	}
	for _, agent := range u.agentsWithData() {
		if m, known := u.agentTable.byID[agent]; known && !taken[agent] && !taken[m.Host] {
			since := u.now
			if r := u.recoverer.current; r != nil && u.recoverer.awaitsLists() { // it may have moved, so it is not accepted yet
				since = r.Time
			}
			u.adoptCopyOn(since, u.highestIndex(-1)+1, m.Node)
			taken[agent], taken[m.Host] = true, true
		}
	}
}

func (sv *Service) adoptCopyOn(now time.Time, index int, n *placement.Node) {
	i := sv.newCopy(now, index, n)
	i.Provisional = true
	sv.index(i)
	sv.storeInstance(i)
}

// agentsWithData returns the agents on which the volume is in use, or belongs if it has the scope shared.
func (sv *Service) agentsWithData() []string {
	shared, first := sv.volume.Shared && !sv.volume.PerNode, len(sv.Instances) == 0
	if shared && !first {
		return nil
	}
	used := sv.agentsOfUsers(sv.users(), first)
	if !shared {
		return used
	}
	switch beside := sv.agentOfOtherVolumes(); {
	case beside != "" && (len(used) == 0 || slices.Contains(used, beside)):
		return []string{beside}
	case beside != "":
		return used[:1]
	}
	return sv.agentsNamed(chosenHost(sv.users()))
}

// chosenHost returns the node that `muster compose` has chosen for the users of a shared volume, or "".
func chosenHost(users []volumeUser) (host string) {
	for _, u := range users {
		if stopped := u.service != nil && u.app.Instances == 0; u.Shared && (host == "" || !stopped) {
			host = cmp.Or(u.app.Labels[composelabel.Node], host) // a stopped service may have an earlier choice
		}
	}
	return host
}

// agentsOfUsers returns the agents on which users write to a volume. With past, it adds those on which they have.
func (s *state) agentsOfUsers(users []volumeUser, past bool) []string {
	var agents, hosts []string
	for _, u := range users {
		if !u.Writable {
			continue
		}
		if agents = append(agents, u.job.Running...); past {
			agents, hosts = append(agents, u.job.Ran...), append(hosts, u.hosts()...)
		}
		if u.service != nil {
			for _, i := range u.service.Instances {
				if i.Running() && !i.Dormant && i.Config == u.app.VersionInfo.LastConfigChange {
					agents = append(agents, i.Agent)
				}
			}
		}
	}
	agents = slices.DeleteFunc(append(agents, s.agentsNamed(hosts...)...), func(agent string) bool {
		return s.agentTable.byID[agent].Node == nil
	})
	slices.Sort(agents)
	return slices.Compact(agents)
}

// agentsNamed returns one agent for each host name that the cluster has, and prefers those that are reachable.
func (s *state) agentsNamed(hosts ...string) []string {
	found := map[string]string{}
	for n := 0; len(hosts) > 0 && n < len(s.agentTable.source); n++ {
		m, known := s.agentTable.byID[s.agentTable.source[n].GetInfo().GetId().GetValue()]
		if known && slices.Contains(hosts, m.Host) && (found[m.Host] == "" || m.state != agentUnreachable) {
			found[m.Host] = m.Agent
		}
	}
	return slices.Sorted(maps.Values(found))
}

// agentOfOtherVolumes returns the agent with the other shared volumes of a volume's users, or "".
func (sv *Service) agentOfOtherVolumes() string {
	for _, u := range sv.users() {
		for _, other := range sv.trackedAmong(u.group, u.mounts) {
			if i := other.onlyCopy(); other != sv && i != nil && !i.Lost && other.volume.Shared {
				return i.Agent
			}
		}
	}
	return ""
}

// onlyCopy returns the instance of a tracked volume if all its users share one, and otherwise nil.
func (sv *Service) onlyCopy() *Instance {
	if len(sv.Instances) != 1 || sv.volume.PerNode {
		return nil
	}
	return sv.sortedInstances()[0]
}

// locateLiveCopies notices missing and lost nodes. No task's status would.
func (u updater) locateLiveCopies() {
	var gone map[string]bool
	for _, i := range u.sortedInstances() {
		m, known := u.agentTable.byID[i.Agent]
		if !known && gone == nil {
			gone = u.goneAgents()
		}
		switch lost := !known && (gone[i.Agent] || u.successorOf(i) != ""); {
		case i.Provisional && u.volume.unused:
			u.deleteInstance(i)
		case lost && !i.Lost:
			i.Provisional = false
			u.backups.markLost(u.Service, i)
		}
		i.AgentMissing = !known || m.state == agentUnreachable
	}
}
