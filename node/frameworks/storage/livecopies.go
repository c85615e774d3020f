package storage

import (
	"cmp"
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
	"muster/offers/extension/composelabel"
)

// This file finds the nodes that have the live copies of a tracked group volume.

// adoptLiveCopies adds a live copy for each node on which the users have the volume. It is Provisional until the node
// has confirmed that. The data stays where it is, and its tasks keep running.
func (vol *Volume) adoptLiveCopies() {
	if slices.ContainsFunc(vol.moves, isActive) && vol.live.Len() == 0 {
		return
	}
	taken := map[string]bool{} // agent IDs and host names
	for _, live := range vol.liveCopies() {
		taken[live.Agent], taken[live.Host] = true, true
	}
	for _, v := range vol.unusedCopies() {
		wasUsed := v.State == Retained && v.record.generation > 0 && !vol.hasFreedNode(v.record)
		taken[v.Agent] = taken[v.Agent] || v.State == Incoming || wasUsed
	}
	for _, agent := range vol.agentsWithData() {
		if m, known := vol.agents.ByID[agent]; known && !taken[agent] && !taken[m.Host] {
			vol.adoptExistingCopy(m.Node)
			taken[agent], taken[m.Host] = true, true
		}
	}
}

func (vol *Volume) adoptExistingCopy(n *placement.Node) {
	why := firstCopy
	if vol.awaitsRecoveryLists() { // it may have moved
		why = assumed
	}
	vol.adoptCopyOn(vol.highestIndex(-1)+1, n, why)
}

func (vol *Volume) awaitsRecoveryLists() bool {
	return vol.recovery != nil && vol.awaitsReports()
}

func (vol *Volume) adoptCopyOn(index int, n *placement.Node, why cause) {
	c := vol.newCopy(vol.now, index, n)
	c.creation = provisional
	vol.switchTo(index, c, why)
}

// agentsWithData returns the agents on which the volume is in use, or belongs if it has the scope shared.
func (vol *Volume) agentsWithData() []string {
	shared, first := vol.group.Shared && !vol.group.PerNode, vol.live.Len() == 0
	if !first && !vol.hasDataPerNode() {
		return nil
	}
	used := vol.agentsOfWriters(first)
	if !shared {
		return used
	}

	// A copy of an unused volume would keep a later user from looking for its backups. See mayHaveData.
	if len(used) == 0 && !slices.ContainsFunc(vol.users(), volumeUser.protects) && !vol.awaitsRecoveryLists() {
		return nil
	}
	if len(used) == 0 && len(vol.policy.AwaitedNodes()) > 0 { // a rewound state lacks Compose's earlier choice too
		return nil
	}
	switch beside := vol.agentOfOtherVolumes(); {
	case beside != "" && (len(used) == 0 || slices.Contains(used, beside)):
		return []string{beside}
	case beside != "":
		return used[:1]
	}
	return vol.agents.Named(chosenHost(vol.users()))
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
func (vol *Volume) agentsOfWriters(past bool) []string {
	var agents, hosts []string
	for _, u := range vol.users() {
		if !u.Writable {
			continue
		}
		agents = append(agents, u.job.Running...)
		if past {
			hosts = append(hosts, u.hosts()...)
		}
		if past && !vol.group.loaded { // otherwise a run with the volume would have left a copy
			agents = append(agents, u.job.Ran...)
		}
		if u.service != nil {
			for _, i := range u.service.owner.AllInstances() {
				// A global service gets its copy with the launch, because its node may fail before it reports the task.
				// A leader of 0.7.0 may just have launched any other.
				started := i.Running() || u.app.IsGlobal() || (past && !vol.group.loaded)
				if started && !i.Dormant && i.Config == u.app.VersionInfo.LastConfigChange {
					agents = append(agents, i.Agent)
				}
			}
		}
	}
	agents = slices.DeleteFunc(append(agents, vol.agents.Named(hosts...)...), func(agent string) bool {
		return vol.agents.ByID[agent].Node == nil
	})
	slices.Sort(agents)
	return slices.Compact(agents)
}

// agentOfOtherVolumes returns the agent with the other shared volumes of a volume's users, or "".
func (vol *Volume) agentOfOtherVolumes() string {
	for _, u := range vol.users() {
		for _, other := range vol.trackedAmong(u.group, u.mounts) {
			if live := other.onlyCopy(); other != vol && live != nil && !live.IsLost() && other.group.Shared {
				return live.Agent
			}
		}
	}
	return ""
}

// hasDataPerNode reports whether a global service or a Compose file asks for a separate copy on each node.
func (vol *Volume) hasDataPerNode() bool {
	return vol.group.PerNode || slices.ContainsFunc(vol.users(), func(u volumeUser) bool { return u.PerNode })
}

// bindsUsers reports whether all users of a tracked volume have to run on one node.
func (vol *Volume) bindsUsers() bool { return vol.live.Len() <= 1 && !vol.hasDataPerNode() }

// onlyCopy returns the live copy of a tracked volume if all its users share one, and otherwise nil.
func (vol *Volume) onlyCopy() *Copy {
	if vol.live.Len() != 1 || vol.group.PerNode {
		return nil
	}
	return vol.liveCopies()[0]
}

// locateLiveCopies notices missing and lost nodes. No task's status would. It returns the unprotected copies that have
// just been lost. That waits until the users are known, because they decide whether the volume starts empty.
func (vol *Volume) locateLiveCopies() (newlyLost []*Copy) {
	var gone map[string]bool
	for _, live := range vol.liveCopies() {
		m, known := vol.agents.ByID[live.Agent]
		if !known && gone == nil {
			gone = vol.agents.Gone()
		}
		switch lost := !known && (gone[live.Agent] || vol.successorOf(live) != ""); {
		case vol.isAbandoned(live):
			vol.forget(live)
		case lost && !live.IsLost() && vol.volumeIndex.jobsVersion != 0:
			live.creation = created
			vol.markLost(live)
			if !vol.isCaptured() {
				newlyLost = append(newlyLost, live)
			}
		}
		live.unreachable = !known || m.State == agents.Unreachable
	}
	return newlyLost
}

// isAbandoned reports whether a provisional copy was meant for users that have been deleted. That excludes the copy of
// a new writer, which adoptLiveCopies would add again.
func (vol *Volume) isAbandoned(live *Copy) bool {
	return live.IsProvisional() && vol.group.unused && !slices.Contains(vol.agentsWithData(), live.Agent)
}

// dropDispensableCopies forgets the newly lost copies of an unprotected volume if all its writers are to start empty.
// A copy that stays needs a user's decision, even if a later definition has no backups.
func (vol *Volume) dropDispensableCopies(newlyLost []*Copy) {
	if vol.group.Shared || vol.hasBackups() || vol.wantsStandby() || !vol.hasWriter() {
		return
	}
	for _, live := range newlyLost {
		if !live.IsLost() || vol.activeMove(live.Index) != nil || len(vol.unusedCopies()) > 0 {
			continue
		}
		_, declared := vol.replacementOf(live)
		waits := func(user volumeUser) bool {
			return user.Writable && !user.app.SelfReplicating && (declared || !vol.policy.ReplaceLostVolumes)
		}
		if !slices.ContainsFunc(vol.users(), waits) {
			vol.replaceVolumeHost(live.Host, "")
			vol.forget(live)
		}
	}
}
