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
			u.adoptExistingCopy(m.Node)
			taken[agent], taken[m.Host] = true, true
		}
	}
}

func (u updater) adoptExistingCopy(n *placement.Node) {
	since := u.now
	if u.awaitsRecoveryLists() { // it may have moved, so it is not accepted yet
		since = u.recoverer.current.Time
	}
	u.adoptCopyOn(since, u.highestIndex(-1)+1, n)
}

func (u updater) awaitsRecoveryLists() bool {
	return u.recoverer.current != nil && u.recoverer.awaitsLists()
}

func (sv *Service) adoptCopyOn(now time.Time, index int, n *placement.Node) {
	i := sv.newCopy(now, index, n)
	i.Provisional = true
	sv.index(i)
	sv.storeInstance(i)
}

// agentsWithData returns the agents on which the volume is in use, or belongs if it has the scope shared.
func (u updater) agentsWithData() []string {
	shared, first := u.volume.Shared && !u.volume.PerNode, len(u.Instances) == 0
	if !first && !u.hasDataPerNode() {
		return nil
	}
	used := u.agentsOfWriters(first)
	if !shared {
		return used
	}

	// A copy of an unused volume would keep a later user from looking for its backups. See mayHaveData.
	if len(used) == 0 && !slices.ContainsFunc(u.users(), volumeUser.protects) && !u.awaitsRecoveryLists() {
		return nil
	}
	switch beside := u.agentOfOtherVolumes(); {
	case beside != "" && (len(used) == 0 || slices.Contains(used, beside)):
		return []string{beside}
	case beside != "":
		return used[:1]
	}
	return u.agentsNamed(chosenHost(u.users()))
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

// agentsOfWriters returns the agents on which users write to a volume. With past, it adds those on which they have.
func (sv *Service) agentsOfWriters(past bool) []string {
	var agents, hosts []string
	for _, u := range sv.users() {
		if !u.Writable {
			continue
		}
		agents = append(agents, u.job.Running...)
		if past {
			hosts = append(hosts, u.hosts()...)
		}
		if past && !sv.volume.loaded { // otherwise a run with the volume would have left a copy
			agents = append(agents, u.job.Ran...)
		}
		if u.service != nil {
			for _, i := range u.service.Instances {
				started := i.Running() || (past && !sv.volume.loaded) // a leader of 0.7.0 may just have launched it
				if started && !i.Dormant && i.Config == u.app.VersionInfo.LastConfigChange {
					agents = append(agents, i.Agent)
				}
			}
		}
	}
	agents = slices.DeleteFunc(append(agents, sv.agentsNamed(hosts...)...), func(agent string) bool {
		return sv.agentTable.byID[agent].Node == nil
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

// hasDataPerNode reports whether a global service or a Compose file asks for a separate copy on each node.
func (sv *Service) hasDataPerNode() bool {
	return sv.volume.PerNode || slices.ContainsFunc(sv.users(), func(u volumeUser) bool { return u.PerNode })
}

// bindsUsers reports whether all users of a tracked volume have to run on one node.
func (sv *Service) bindsUsers() bool { return len(sv.Instances) <= 1 && !sv.hasDataPerNode() }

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

// dropDispensableCopies forgets the lost copies of an unprotected volume if all of its writers are to start empty.
func (u updater) dropDispensableCopies() {
	if u.volume.Shared || u.hasBackups() || u.wantsStandby() || !u.hasWriter() {
		return
	}
	for _, i := range u.sortedInstances() {
		if !i.Lost || u.activeMove(i.Index) != nil || len(u.unusedCopies()) > 0 {
			continue
		}
		_, declared := u.replacementOf(i)
		waits := func(user volumeUser) bool {
			return user.Writable && !user.app.SelfReplicating && (declared || !u.policy.ReplaceLostVolumes)
		}
		if !slices.ContainsFunc(u.users(), waits) {
			u.replaceVolumeHost(i.Host, "")
			u.deleteInstance(i)
		}
	}
}
