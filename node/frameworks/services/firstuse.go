package services

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/offers/extension/generation"
)

// This file gives a group volume without a live copy its node. A user that could start waits while the nodes list their
// directories, which may predate the volume's record. If none has the volume, it is created on the node of a service's
// next offer, or on the one that a job has proposed. Only this scheduler does that, so concurrent users get one copy.

const (
	// copySearchTimeout keeps a node that fails to list its directories from blocking all new volumes.
	copySearchTimeout = 15 * time.Second
	// copySearchLifetime is how long tasks may start on the result that no node has a volume.
	copySearchLifetime = 15 * time.Second
)

const searchesNodes = "waits for the nodes to report whether they have its data"

// copySearch is the progress of finding a volume's node. It is not stored, so a new leader starts again.
type copySearch struct {
	wanted   bool            // a service is waiting to start
	began    time.Time       // zero unless the search is running
	hasRun   bool            // one search has ended
	answered time.Time       // when the last search for a waiting user has ended
	found    map[string]bool // the agents that have listed a directory without a record
}

func (c *copySearch) running() bool { return !c.began.IsZero() }

func (u updater) beginCopySearch() {
	u.volume.search.began = u.now
	u.volumeIndex.searched = nil
	u.emit(Event{VolumeWork: true})
}

// lacksNode reports whether a tracked volume needs one live copy, and has none.
func (sv *Service) lacksNode() bool {
	return len(sv.Instances) == 0 && !sv.volume.PerNode && len(sv.users()) > 0
}

func (sv *Service) wantsCopyLists() bool { return sv.lacksNode() || sv.volume.search.running() }

func (sv *Service) hasWriter() bool {
	return slices.ContainsFunc(sv.users(), func(u volumeUser) bool { return u.Writable })
}

// isKnownToBeNew reports whether the nodes have just been searched for a volume.
func (sv *Service) isKnownToBeNew() bool {
	search := &sv.volume.search
	return !search.running() && !search.answered.IsZero() && sv.lastSettled.Sub(search.answered).Abs() < copySearchLifetime
}

// isUnplaced reports whether a volume needs a node before a task starts. Readers alone create no copy.
func (sv *Service) isUnplaced() bool {
	return sv.lacksNode() && (sv.hasWriter() || !sv.isKnownToBeNew())
}

// placeVolumes gives a node to those of a service's volumes that need one. If a search has to come first, it returns why
// the service must wait.
func (p placer) placeVolumes(agent string) (why string) {
	name := p.homesOf(p.id).Unplaced(p.groupMounts())
	if name == "" || p.global != nil { // only its readers are global, and they need no copy
		return ""
	}
	unplaced := slices.DeleteFunc(p.trackedVolumes(), func(v *Service) bool { return !v.isUnplaced() })
	if slices.ContainsFunc(unplaced, func(v *Service) bool { return !v.isKnownToBeNew() }) {
		for _, v := range unplaced {
			v.volume.search.wanted = true
			p.changed[v.id] = true
		}
		return "the volume " + name + " " + searchesNodes
	}

	for _, v := range unplaced {
		u := updater{v, p.parts, p.now}
		u.createFirstCopy(agent)
		u.publishHome("") // the next task in this batch must see it
	}
	return ""
}

// agentProposedByJob returns an agent on which one of a volume's jobs could start, or "".
func (sv *Service) agentProposedByJob() (agent string) {
	if !sv.isUnplaced() {
		return ""
	}
	for _, u := range sv.users() {
		agent = cmp.Or(agent, u.job.Proposed)
	}
	return agent
}

// recordFoundDirectory notes a listed directory that tasks could mount, and that no record describes.
func (sv *Service) recordFoundDirectory(n *placement.Node, c protection.ShelvedCopy) {
	isOwn := strings.HasPrefix(c.ID, copyPrefix(sv.volume.Group, sv.volume.Name))
	if !isOwn || !c.Installed || c.Generation != generation.Resumed(c.Generation) {
		return
	}
	hasID := func(v VolumeSet) bool { return v.Volumes[0].ID == c.ID }
	if len(sv.placed.onAgent[n.Agent]) == 0 && !slices.ContainsFunc(sv.unusedCopies(), hasID) && sv.mayClaimCopy(n) {
		setKey(&sv.volume.search.found, n.Agent, true)
	}
}

// advanceCopySearch starts and ends the search, and records the live copies that result from it.
func (u updater) advanceCopySearch() {
	search := &u.volume.search
	if !u.wantsCopyLists() || slices.ContainsFunc(u.moves, isActive) {
		*search = copySearch{}
		return
	}
	proposed := u.agentProposedByJob()
	wanted := search.wanted || proposed != ""
	if !search.running() && (wanted || !search.hasRun) {
		u.beginCopySearch()
	}
	if search.running() && u.awaitsCopyLists() {
		return
	}

	found := u.foundAgents()
	*search = copySearch{hasRun: true, answered: search.answered}
	if wanted {
		search.answered = u.now
		u.wakeUsers()
	}
	for _, agent := range found {
		u.adoptExistingCopy(u.agentTable.byID[agent].Node)
	}
	if len(found) == 0 && proposed != "" && u.hasWriter() {
		u.createFirstCopy(proposed)
	}
}

func (u updater) awaitsCopyLists() bool {
	if r := u.recoverer.current; r != nil && r.Incomplete() {
		return true // the volume may be in use on a node that has not reported yet
	}
	if u.now.Sub(u.volume.search.began).Abs() >= copySearchTimeout {
		return false
	}
	for agent := range u.agentTable.byID {
		if !u.hasListed(agent) && u.isReachable(agent) {
			return true
		}
	}
	return false
}

// foundAgents returns the agents whose directories become live copies. Compose has its own record of a shared volume.
func (sv *Service) foundAgents() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(sv.volume.search.found)), func(agent string) bool {
		m, known := sv.agentTable.byID[agent]
		return !known || (sv.volume.Shared && m.Host != chosenHost(sv.users()))
	})
}

// createFirstCopy puts an empty volume on the proposed node, unless only another one suits all of its users.
func (u updater) createFirstCopy(proposed string) {
	chosen, known := u.agentTable.byID[proposed]
	if !known {
		return
	}
	if suits := u.nodeMatcher(); !suits(chosen) {
		all := u.agentTable.list()
		at := slices.IndexFunc(all, func(m member) bool { return m.state == agentActive && u.responds(m.Agent) && suits(m) })
		if at >= 0 {
			chosen = all[at]
		}
	}
	u.adoptCopyOn(u.now, 0, chosen.Node)

	// Readers that have started elsewhere before there was a writer would never see its data.
	for _, user := range u.boundUsers() {
		if user.service == nil || user.Writable {
			continue
		}
		for _, task := range user.service.sortedInstances() {
			if !task.Dormant && task.Agent != chosen.Agent {
				u.kill(u.now, task)
			}
		}
	}
}

// nodeMatcher returns a function that reports whether a node suits a new volume. The users of the volume, and those of
// the volumes that they connect it with, must be able to run there with the data that they already have.
func (sv *Service) nodeMatcher() func(member) bool {
	var matchers []func(*placement.Node) bool
	require := func(agents []string) {
		if len(agents) > 0 {
			matchers = append(matchers, func(n *placement.Node) bool { return slices.Contains(agents, n.Agent) })
		}
	}

	for _, v := range sv.connectedVolumes() {
		require(slices.AppendSeq(v.foundAgents(), maps.Keys(v.placed.onAgent)))
		for _, u := range v.boundUsers() {
			matchers = append(matchers, placement.Matcher(u.app.FollowingVolumes(true)))
			require(u.occupiedAgents())
		}
	}
	return func(m member) bool {
		return !slices.ContainsFunc(matchers, func(matches func(*placement.Node) bool) bool { return !matches(m.Node) })
	}
}

// connectedVolumes returns a volume, followed by all that must be on its node because they have users in common.
func (sv *Service) connectedVolumes() []*Service {
	all := []*Service{sv}
	for n := 0; n < len(all); n++ {
		for _, u := range all[n].boundUsers() {
			for _, v := range sv.trackedAmong(u.group, u.mounts) {
				if !v.volume.PerNode && !slices.Contains(all, v) {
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
	for _, i := range u.service.Instances {
		if i.Resident() || (!u.Writable && !i.Dormant) {
			agents = append(agents, i.Agent)
		}
	}
	return agents
}
