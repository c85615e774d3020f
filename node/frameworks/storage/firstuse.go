package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/generation"
)

// This file gives a group volume without a live copy its node. A user that could start waits while the nodes list their
// directories, which may predate the volume's record. If none has the volume, it is created on the node of a service's
// next offer, or on the one that a job has proposed. Only the catalog does that, so concurrent users get one copy.

const (
	// copySearchTimeout keeps a node that fails to list its directories from blocking all new volumes. It does not
	// apply to one that is only slow.
	copySearchTimeout = 15 * time.Second
	// copySearchLifetime is how long tasks may start on the result that no node has a volume.
	copySearchLifetime = 15 * time.Second
)

// copySearch is the progress of finding a volume's node. It is not stored, so a new leader starts again.
type copySearch struct {
	wanted   bool            // a service is waiting to start
	began    time.Time       // zero unless the search is running
	hasRun   bool            // one search has ended
	answered time.Time       // when the last search for a waiting user has ended
	found    map[string]bool // the agents that have listed a directory without a record
}

func (c *copySearch) running() bool { return !c.began.IsZero() }

func (vol *Volume) beginCopySearch() {
	vol.group.search.began = vol.now
	vol.volumeIndex.searched = nil
	vol.wakeWorker()
}

// lacksNode reports whether a tracked volume needs one live copy, and has none.
func (vol *Volume) lacksNode() bool {
	return vol.live.Len() == 0 && !vol.group.PerNode && len(vol.users()) > 0 && !vol.isClaim()
}

func (vol *Volume) wantsCopyLists() bool { return vol.lacksNode() || vol.group.search.running() }

func (vol *Volume) hasWriter() bool {
	return slices.ContainsFunc(vol.users(), func(u volumeUser) bool { return u.Writable })
}

// isKnownToBeNew reports whether the nodes have just been searched for a volume.
func (vol *Volume) isKnownToBeNew() bool {
	search := &vol.group.search
	return !search.running() && !search.answered.IsZero() && vol.now.Sub(search.answered).Abs() < copySearchLifetime
}

// isUnplaced reports whether a volume needs a node before a task starts. Readers alone create no copy.
func (vol *Volume) isUnplaced() bool {
	return vol.lacksNode() && (vol.hasWriter() || !vol.isKnownToBeNew())
}

// PlaceGroupVolumes gives a node to those of a service's volumes that need one. If a search has to come first, it
// returns why the service must wait.
func (vol *Volume) PlaceGroupVolumes(agent string) (why string) {
	if vol.active().IsGlobal() { // its readers need no copy, and adoptLiveCopies gives one to its writers
		for _, v := range vol.trackedVolumes() {
			if v.group.PerNode && len(v.live.OnAgent[agent]) == 0 {
				vol.markChanged(v.id)
			}
		}
		return ""
	}
	name := vol.homesOf(vol.id).Unplaced(vol.GroupMounts())
	if name == "" {
		return ""
	}
	unplaced := slices.DeleteFunc(vol.trackedVolumes(), func(v *Volume) bool { return !v.isUnplaced() })
	if slices.ContainsFunc(unplaced, func(v *Volume) bool { return !v.isKnownToBeNew() }) {
		for _, v := range unplaced {
			v.group.search.wanted = true
			vol.markChanged(v.id)
		}
		return "the volume " + name + " " + unplaced[0].describeCopySearch()
	}

	for _, v := range unplaced {
		v.createFirstCopy(agent)
		v.publishHome("") // the next task in this batch must see it
	}
	return ""
}

// agentProposedByJob returns an agent on which one of a volume's jobs could start, or "".
func (vol *Volume) agentProposedByJob() (agent string) {
	if !vol.isUnplaced() {
		return ""
	}
	for _, u := range vol.users() {
		agent = cmp.Or(agent, u.job.Proposed)
	}
	return agent
}

// isMountable reports whether a listed directory is installed and not fenced.
func isMountable(c protection.ShelvedCopy) bool {
	return c.Installed && c.Generation == generation.Resumed(c.Generation)
}

// recordFoundDirectory notes a listed directory of the volume that tasks could mount, and that no record describes.
func (vol *Volume) recordFoundDirectory(n *placement.Node, c protection.ShelvedCopy) {
	if !isMountable(c) {
		return
	}
	hasID := func(v VolumeSet) bool { return v.Volumes[0].ID == c.ID }
	if len(vol.live.OnAgent[n.Agent]) == 0 && !slices.ContainsFunc(vol.unusedCopies(), hasID) && vol.mayClaimCopy(n) {
		setKey(&vol.group.search.found, n.Agent, true)
	}
}

// advanceCopySearch starts and ends the search, and records the live copies that result from it.
func (vol *Volume) advanceCopySearch() {
	search := &vol.group.search
	if !vol.wantsCopyLists() || slices.ContainsFunc(vol.moves, isActive) {
		*search = copySearch{}
		return
	}
	proposed := vol.agentProposedByJob()
	wanted := search.wanted || proposed != ""
	if !search.running() && (wanted || !search.hasRun) {
		vol.beginCopySearch()
	}
	if search.running() && vol.awaitsNodes() {
		search.began = vol.now // the last node to return gets the whole timeout
		return
	}
	if search.running() && vol.awaitsCopyLists() {
		return
	}

	found := vol.foundAgents()
	*search = copySearch{hasRun: true, answered: search.answered}
	if wanted {
		search.answered = vol.now
		vol.wakeUsers()
	}
	for _, agent := range found {
		vol.adoptExistingCopy(vol.agents.ByID[agent].Node)
	}
	if len(found) == 0 && proposed != "" && vol.hasWriter() {
		vol.createFirstCopy(proposed)
	}
}

func (vol *Volume) awaitsCopyLists() bool {
	if vol.isSearchOverdue() {
		return vol.slowHost() != ""
	}
	for agent := range vol.agents.ByID {
		if !vol.hasListed(agent) && vol.agents.IsReachable(agent) {
			return true
		}
	}
	return false
}

func (vol *Volume) isSearchOverdue() bool {
	return vol.group.search.running() && vol.now.Sub(vol.group.search.began).Abs() >= copySearchTimeout
}

// slowHost returns a node whose list has neither arrived nor failed, and whose directory would become a live copy. It
// returns "" if there is none.
func (vol *Volume) slowHost() string {
	for _, m := range vol.agents.List() {
		_, ended := vol.volumeIndex.searched[m.Agent]
		isPending := !ended && !vol.volumeIndex.skipped[m.Agent]
		if isPending && vol.agents.IsReachable(m.Agent) && vol.mayAdoptFrom(m) && vol.mayClaimCopy(m.Node) {
			return m.Host
		}
	}
	return ""
}

// describeCopySearch completes a sentence about a volume whose users wait for the search.
func (vol *Volume) describeCopySearch() string {
	if vol.isSearchOverdue() && vol.slowHost() != "" {
		return "waits for " + vol.slowHost() + " to report whether it has its data"
	}
	return "waits for the nodes to report whether they have its data"
}

// mayAdoptFrom reports whether a node's directory could be a further live copy. Compose has its own record of a shared
// volume.
func (vol *Volume) mayAdoptFrom(m agents.Member) bool {
	return len(vol.live.OnAgent[m.Agent]) == 0 && (!vol.group.Shared || m.Host == chosenHost(vol.users()))
}

// foundAgents returns the agents whose directories become live copies.
func (vol *Volume) foundAgents() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(vol.group.search.found)), func(agent string) bool {
		m, known := vol.agents.ByID[agent]
		return !known || !vol.mayAdoptFrom(m)
	})
}

// createFirstCopy puts an empty volume on the proposed node, unless another one suits it better.
func (vol *Volume) createFirstCopy(proposed string) {
	chosen, known := vol.agents.ByID[proposed]
	if !known {
		return
	}
	suits := vol.nodeMatcher()
	isBest := func(m agents.Member) bool { return suits(m) && !vol.hasLeft(m.Agent) }
	if best, found := vol.firstMatch(chosen, isBest); found {
		chosen = best
	} else if suitable, found := vol.firstMatch(chosen, suits); found {
		chosen = suitable
	}
	vol.adoptCopyOn(0, chosen.Node, firstCopy)

	// Readers that have started elsewhere before there was a writer would never see its data.
	for _, user := range vol.boundUsers() {
		if user.service == nil || user.Writable {
			continue
		}
		for _, task := range user.service.owner.AllInstances() {
			if !task.Dormant && task.Agent != chosen.Agent {
				user.service.owner.Kill(vol.now, task)
			}
		}
	}
}

// firstMatch returns preferred if it matches, and otherwise the first available node that does.
func (vol *Volume) firstMatch(preferred agents.Member, matches func(agents.Member) bool) (agents.Member, bool) {
	if matches(preferred) {
		return preferred, true
	}
	for _, m := range vol.agents.List() {
		if m.State == agents.Active && vol.agents.Responds(m.Agent) && matches(m) {
			return m, true
		}
	}
	return agents.Member{}, false
}

// hasLeft reports whether an agent retains a copy that tasks have used. Its node still expects that data, and does not
// create the volume empty until a user has deleted the copy.
func (vol *Volume) hasLeft(agent string) bool {
	return slices.ContainsFunc(vol.unusedCopies(), func(v VolumeSet) bool {
		return v.State == Retained && v.record.generation > 0 && vol.currentAgent(v.record) == agent
	})
}

// nodeMatcher returns a function that reports whether a node suits a new volume. The users of the volume, and those of
// the volumes that they connect it with, must be able to run there with the data that they already have.
func (vol *Volume) nodeMatcher() func(agents.Member) bool {
	var matchers []func(*placement.Node) bool
	require := func(agents []string) {
		if len(agents) > 0 {
			matchers = append(matchers, func(n *placement.Node) bool { return slices.Contains(agents, n.Agent) })
		}
	}

	for _, v := range vol.connectedVolumes() {
		require(slices.AppendSeq(v.foundAgents(), maps.Keys(v.live.OnAgent)))
		for _, u := range v.boundUsers() {
			matchers = append(matchers, placement.Matcher(u.app.FollowingVolumes(true)))
			require(u.occupiedAgents())
		}
	}
	return func(m agents.Member) bool {
		return !slices.ContainsFunc(matchers, func(matches func(*placement.Node) bool) bool { return !matches(m.Node) })
	}
}

// connectedVolumes returns a volume, followed by all that must be on its node because they have users in common.
func (vol *Volume) connectedVolumes() []*Volume {
	all := []*Volume{vol}
	for n := 0; n < len(all); n++ {
		for _, u := range all[n].boundUsers() {
			for _, v := range vol.trackedAmong(u.group, u.mounts) {
				if !v.group.PerNode && !slices.Contains(all, v) {
					all = append(all, v)
				}
			}
		}
	}
	return all
}

// occupiedAgents returns the agents on which a user has persistent volumes, or already reads the volume.
func (u volumeUser) occupiedAgents() (agents []string) {
	if u.service == nil {
		return nil
	}
	for _, i := range u.service.owner.AllInstances() {
		if i.Resident() || (!u.Writable && !i.Dormant) {
			agents = append(agents, i.Agent)
		}
	}
	return agents
}
