package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/services/protection"
	"muster/node/frameworks/services/recovery"
	"muster/node/volumes/backups"
	"muster/offers/extension/generation"
)

// After a recovery, the live copy of a group volume may no longer be the one in its record. The rules are those of
// adopt.go: a provably current copy is adopted, a stopped volume waits for all nodes, and a user decides the rest
// (copyconflicts.go). The evidence comes from the nodes' lists (copylists.go).

// isAccepted reports whether a live copy was created, chosen or found to be current since the last recovery.
func (rec *recoverer) isAccepted(live *Instance) bool {
	return rec.current == nil || live.Staged.After(rec.current.Time)
}

// acceptCopy lets tasks start on a live copy. From then on, only a user replaces it. The caller stores it.
func (rec *recoverer) acceptCopy(live *Instance) {
	if !rec.isAccepted(live) {
		live.Staged = rec.current.Time.Add(time.Millisecond)
	}
}

// undecidedCopies returns the copies that may have the current data of an index in place of its live copy.
func (sv *Service) undecidedCopies(index int) (found []*protection.Standby) {
	for _, id := range slices.Sorted(maps.Keys(sv.copies.undecided)) {
		if c := sv.copies.byID[id]; c.Copy.Index == index {
			found = append(found, c)
		}
	}
	return found
}

// dismissCopy makes an undecided copy an ordinary retained one, which its node then hides from tasks.
func (sb *standbys) dismissCopy(sv *Service, c *protection.Standby) {
	c.Undecided = false
	sb.add(sv, c)
	sb.store(c)
}

// evidenceFor combines the record of a copy with its node's list.
func (sv *Service) evidenceFor(i *Instance) recovery.GroupCopy {
	listed := sv.volume.listed[i.ID()]
	m, known := sv.agentTable.byID[i.Agent]
	confined := known && m.Confined()
	return recovery.GroupCopy{
		Generation: max(listed.Generation, i.ExpectedGeneration()), History: backups.LineageOrigin(listed.Lineage),
		Installed: listed.Installed && known, Confined: confined,
		InUse: listed.InUse && known && (!confined || sv.hasUsersOn(i.Agent)),
	}
}

func (sv *Service) hasUsersOn(agent string) bool {
	return slices.ContainsFunc(sv.users(), func(u volumeUser) bool {
		return len(u.tasksOn(agent)) > 0 || slices.Contains(u.job.Running, agent)
	})
}

// wasLeft reports whether a live copy's node has fenced or shelved it since the recovered state was saved.
func (rec *recoverer) wasLeft(sv *Service, live *Instance) bool {
	c, listed := sv.volume.listed[live.ID()]
	if !listed || live.Lost || rec.isAccepted(live) {
		return false
	}
	if !c.Installed {
		return c.Generation >= live.ExpectedGeneration()
	}
	return c.Generation > live.ExpectedGeneration() && c.Generation == generation.Fenced(c.Generation)
}

// unlistedAgents returns the agents that have registered since the recovery, but have not listed their copies.
func (rec *recoverer) unlistedAgents() (agents []string) {
	for _, a := range rec.agentTable.source {
		id := a.GetInfo().GetId().GetValue()
		_, known := rec.agentTable.byID[id]
		if known && rec.current.Surveyed[a.GetPeerId()] && !rec.hasListed(id) && !rec.volumeIndex.skipped[id] {
			agents = append(agents, id)
		}
	}
	return agents
}

// hasListed reports whether an agent has sent its list of copies to this leader.
func (s *state) hasListed(agent string) bool { return s.volumeIndex.searched[agent] }

func (rec *recoverer) awaitsLists() bool {
	return rec.current.Incomplete() || len(rec.unlistedAgents()) > 0
}

func (rec *recoverer) awaitsListOf(agent string) bool {
	for _, n := range rec.current.Awaited {
		if n.Agent == agent {
			return true
		}
	}
	return slices.Contains(rec.unlistedAgents(), agent)
}

// doubtAboutCopy is recovery.State.DoubtAbout for a tracked volume.
func (rec *recoverer) doubtAboutCopy(sv *Service, index int) string {
	live := sv.residentAt(index)
	if live == nil {
		return ""
	}
	for _, c := range sv.undecidedCopies(index) {
		if !rec.isAccepted(live) || sv.evidenceFor(c.Copy).InUse {
			return c.Copy.Host + " may have its current data"
		}
	}
	if rec.wasLeft(sv, live) {
		return "its users have left " + live.Host + " since the recovered state was saved"
	}
	if !rec.isAccepted(live) && rec.awaitsLists() {
		return "not all nodes have reported their copies since the recovery"
	}
	return ""
}

// adoptCopies decides about the undecided and the live copies of a tracked volume, as far as the evidence allows.
func (u updater) adoptCopies() {
	rec := &u.recoverer
	for _, id := range slices.Sorted(maps.Keys(u.copies.undecided)) {
		c := u.copies.byID[id]
		live := u.residentAt(c.Copy.Index)
		switch rec.judgeCopy(u.Service, live, c) {
		case recovery.Adopt:
			u.mover.switchToFoundCopy(u.now, u.Service, live, c)
		case recovery.Dismiss:
			u.standbys.dismissCopy(u.Service, c)
		}
	}

	for _, live := range u.sortedInstances() {
		agent := cmp.Or(u.heirOf(live), live.Agent)
		if _, known := u.agentTable.byID[agent]; !known || rec.isAccepted(live) || !u.hasListed(agent) {
			continue
		}
		// A task that is about to fail on a fenced copy makes it look used.
		inUse := u.evidenceFor(live).InUse && !rec.wasLeft(u.Service, live)
		if inUse || rec.doubtAboutCopy(u.Service, live.Index) == "" {
			rec.acceptCopy(live)
			u.storeInstance(live)
			u.emit(Event{VolumeWork: true}) // a backup may be waiting
		}
	}
}

// judgeCopy decides about an undecided copy. live may be nil.
func (rec *recoverer) judgeCopy(sv *Service, live *Instance, c *protection.Standby) recovery.Action {
	if live == nil || rec.current == nil {
		return recovery.Dismiss
	}
	if sv.activeMove(live.Index) != nil || !rec.hasListed(c.Copy.Agent) {
		return recovery.None
	}

	var others []recovery.GroupCopy
	for _, other := range sv.undecidedCopies(live.Index) {
		if other != c {
			others = append(others, sv.evidenceFor(other.Copy))
		}
	}
	v := recovery.GroupVolume{
		Live: sv.evidenceFor(live), Accepted: rec.isAccepted(live), Awaited: rec.awaitsListOf(live.Agent),
		Incomplete: rec.awaitsLists(),
	}
	return v.Judge(sv.evidenceFor(c.Copy), others)
}

// switchToFoundCopy makes an undecided copy the live one, without disturbing its tasks. The previous one is retained.
func (mv *mover) switchToFoundCopy(now time.Time, sv *Service, old *Instance, c *protection.Standby) *protection.Move {
	_, listed := sv.volume.listed[old.ID()]
	deleted := !listed && sv.hasListed(old.Agent)
	old.Generation = sv.evidenceFor(old).Generation
	if old.Agent != c.Copy.Agent {
		mv.leaveUsersBehind(now, sv, old)
	}

	mv.standbys.retain(sv.copies.bySource()[old.ID()]...) // they may have followed other data since
	m := mv.switchToUsedCopy(now, sv, old, new(*c.Copy))
	if deleted || old.Lost || old.Provisional { // if it reappears, its node lists it
		m.Secondary = nil
		mv.store(m)
	}
	return m
}
