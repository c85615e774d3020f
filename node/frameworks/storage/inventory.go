package storage

import (
	"maps"
	"slices"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/recovery"
)

// This file applies a restored snapshot, and then each node's first registration, which lists its reservations.

// SetRecovery tells the catalog about the recovery that is in progress, or with nil that there is none any more.
func (cat *Catalog) SetRecovery(r *recovery.State) {
	cat.recovery = r
	if r != nil {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(cat.volumes)) {
		vol := cat.volumes[id]
		for _, c := range vol.copiesWhere(func(c *Copy) bool { return c.trust != confirmed }) {
			if c.hasIndex() {
				vol.enter(c, position{c.state, confirmed})
			} else if !vol.isDirectory {
				vol.dismiss(c)
			}
		}
	}
}

// MarkRestored prepares the catalog of a snapshot for its first leader. It holds the operations that could overwrite or
// delete data, and makes the live copies unreported. peerOf returns the peer ID of an agent.
func (cat *Catalog) MarkRestored(peerOf func(agent string) string) {
	cat.now = cat.recovery.Time
	for _, id := range slices.Sorted(maps.Keys(cat.volumes)) {
		vol := cat.volumes[id]
		vol.holdOperations()
		for _, c := range vol.copiesWhere(func(*Copy) bool { return true }) {
			if c.hasIndex() && !vol.isDirectory {
				c.creation = created // a task may have written since
				if c.isOnlyInBackups() {
					continue
				}
				cat.scheduler.StoreSighting(&recovery.Sighting{
					Instance: c.user, Generation: c.generation, Peer: peerOf(c.Agent), Verdict: recovery.Unreported,
				})
			}
			if c.passRecord != nil && !vol.isDirectory { // a move may have reserved resources next to it since
				c.Untrimmed = true
				vol.storeCopy(c)
			}
			if c.undeleted { // other volumes may have replaced these since
				vol.forget(c)
			}
			vol.observe(c, restored)
		}
	}
}

// ObserveSighting applies a node's report of a reservation. It stores the sighting, unless it only confirms a standby
// copy, and reports whether it has.
func (cat *Catalog) ObserveSighting(f *recovery.Sighting) bool {
	vol := cat.ensureVolume(f.Service)
	defer vol.removeIfEmpty()
	c := vol.copies[f.ID()]
	if c != nil && c.passRecord != nil && f.Unused {
		return false
	}
	if c == nil || c.state == stateUnclaimed {
		c = copyOfInstance(f.Instance)
		c.generation = f.Generation
	}

	o := vol.compareSighting(c, f)
	vol.retainFollowersIfSwitched(c, f.Generation)
	if !c.hasIndex() && o == seenIdle {
		f.InUse = false
	}
	f.Verdict = recovery.Decided
	cat.scheduler.StoreSighting(f)
	vol.observe(c, o)
	vol.updateSighting(c)

	if c.hasIndex() && o == seenIdle && c.Agent != f.Agent { // the machine has a new agent ID
		c.Agent = f.Agent
		vol.storeCopy(c)
		vol.owner.Suspend(c.user)
	}
	return true
}

// compareSighting names what a sighting says about a copy's record.
func (vol *Volume) compareSighting(c *Copy, f *recovery.Sighting) observation {
	e := evidenceOfSighting(f)
	switch {
	case c.state == stateUnrecorded && vol.isHeldWipe(f):
		return seenIdle
	case c.state == stateUnrecorded, c.passRecord != nil:
		return seenChanged
	case !c.hasIndex() && usedSince(f, c):
		return seenChanged
	case !c.hasIndex():
		return seenIdle
	case c.user.Task == f.Task && !f.Dormant:
		return seenInUse
	case f.Index != instance.NoIndex && f.Index != c.Index: // it was attached to another index
		return seenChanged
	case !e.inUse && !e.left && e.generation <= c.Generation():
		return seenIdle
	}
	if f.InUse && f.Index == instance.NoIndex { // its task has no index label
		f.Index = c.Index
	}
	return seenChanged
}

// usedSince reports whether a sighting proves that a reservation was attached again after its record was stored.
func usedSince(f *recovery.Sighting, record *Copy) bool {
	return f.Generation > record.Generation() || (f.InUse && f.Task != record.user.Task)
}

// updateSighting stores a reservation's trust, as the verdict of its sighting.
func (vol *Volume) updateSighting(c *Copy) {
	f := vol.recovery.SightingOf(c.id)
	if f == nil {
		return
	}
	verdict := recovery.Decided
	switch c.trust {
	case unreported:
		verdict = recovery.Unreported
	case disputed:
		verdict = recovery.Undecided
	}
	inUse := f.InUse || (c.hasIndex() && c.trust == confirmed)
	if verdict != f.Verdict || inUse != f.InUse {
		f.Verdict = verdict
		f.InUse = inUse
		vol.scheduler.StoreSighting(f)
	}
}

// trustOfSighting is the inverse of updateSighting for a live copy.
func trustOfSighting(f *recovery.Sighting) trust {
	switch {
	case f.Verdict == recovery.Unreported:
		return unreported
	case f.Verdict == recovery.Undecided:
		return disputed
	case f.InUse:
		return confirmed
	}
	return reported
}

// isMissing reports whether a live reservation's node has registered without it.
func (vol *Volume) isMissing(live *Copy) bool {
	f := vol.recovery.SightingOf(live.id)
	return f != nil && live.trust == unreported && vol.recovery.Surveyed[f.Peer]
}

// dropMissingSpares forgets the missing copies that a user had displaced before their nodes reported.
func (vol *Volume) dropMissingSpares() {
	for _, c := range vol.liveCopies() {
		if c.isSpare() && vol.isMissing(c) && vol.recovery.SightingOf(c.id).Displaced {
			vol.vacate(c, vol.forget)
		}
	}
}
