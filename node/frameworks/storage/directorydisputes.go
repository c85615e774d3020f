package storage

import (
	"cmp"
	"slices"
	"time"
)

// This file has what the judge needs in addition for directories, whose nodes list them to each leader (copylists.go).

// undecidedCopies returns the directories that may have the current data of an index in place of its live copy.
func (vol *Volume) undecidedCopies(index int) []*Copy {
	return slices.DeleteFunc(vol.passiveCopies(), func(c *Copy) bool { return c.trust != disputed || c.Index != index })
}

// isUndecided reports whether a directory without an index is in dispute.
func (vol *Volume) isUndecided(id string) bool {
	c := vol.passive[id]
	return c != nil && c.trust == disputed
}

// wasLeft reports whether a live directory's node has fenced or shelved it since the recovered state was saved.
func (vol *Volume) wasLeft(live *Copy) bool { return vol.isDirectory && live.position == liveDisputed }

func (vol *Volume) hasUsersOn(agent string) bool {
	return slices.ContainsFunc(vol.users(), func(u volumeUser) bool {
		return len(u.tasksOn(agent)) > 0 || slices.Contains(u.job.Running, agent)
	})
}

// unlistedAgents returns the agents that have registered since the recovery, but have not listed their copies.
func (cat *core) unlistedAgents() (agents []string) {
	for _, a := range cat.agents.Source {
		id := a.GetInfo().GetId().GetValue()
		_, known := cat.agents.ByID[id]
		isAwaited := known && cat.recovery.Surveyed[a.GetPeerId()] && !cat.hasListed(id) && !cat.volumeIndex.skipped[id]
		if isAwaited && cat.newAgentID(id) == "" {
			agents = append(agents, id)
		}
	}
	return agents
}

// hasListed reports whether an agent has sent its list of copies to this leader.
func (cat *core) hasListed(agent string) bool { return cat.volumeIndex.searched[agent] }

// confirmLiveCopies lets tasks start on the live directories that are in use, or that nothing puts in doubt. From then
// on, only a user replaces them.
func (vol *Volume) confirmLiveCopies() {
	for _, live := range vol.liveCopies() {
		agent := cmp.Or(vol.heirOf(live), live.Agent)
		if _, known := vol.agents.ByID[agent]; !known || live.trust == confirmed || !vol.hasListed(agent) {
			continue
		}
		if vol.evidenceFor(live).inUse {
			vol.observe(live, seenInUse)
		}
		if live.trust != confirmed && vol.doubtAbout(live.Index) == "" {
			vol.enter(live, position{live.state, confirmed})
		}
		if live.trust == confirmed {
			vol.wakeWorker() // a backup may be waiting
		}
	}
}

// switchToFoundCopy makes an undecided directory the live one, without disturbing its tasks. The previous one is
// retained.
func (mv *mover) switchToFoundCopy(now time.Time, vol *Volume, old, found *Copy) *Move {
	_, listed := vol.group.listed[old.id]
	mayBeGone := (!listed && vol.hasListed(old.Agent)) || old.IsProvisional()
	old.generation = vol.evidenceFor(old).generation
	if old.Agent != found.Agent {
		mv.leaveUsersBehind(now, vol, old)
	}
	mv.standbys.retain(vol, vol.followersOf(old.id)...) // they may have followed other data since

	m := mv.switchToUsedCopy(now, vol, old, found)
	if mayBeGone { // if it reappears, its node lists it
		mv.forgetSecondary(m)
		mv.store(m)
	}
	return m
}
