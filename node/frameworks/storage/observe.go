package storage

import (
	"slices"
)

// observe applies the table to a copy. c is the catalog's record, or a new one if there is none.
//
// What a node reports about a copy comes through here, and the callers only name what they have seen: inventory.go for
// a registration, copylists.go for a list of directories, taskreports.go and release.go for statuses and offers, and
// standbypasses.go and arrangements.go for the worker. A decision that follows, such as giving up an unprotected copy
// whose node is gone, calls forget, discard or switchTo.
func (vol *Volume) observe(c *Copy, o observation) {
	next := table[c.position][o]
	if o == diverged && c.Complete() { // it is no copy of its source any more, and must not be deleted with it
		c.Source = ""
		vol.storeCopy(c)
	}
	if next == c.position {
		return
	}
	dropsRecord := next.state == stateUnrecorded || next.state == stateUnclaimed || next == deleting
	if dropsRecord && vol.isInTransfer(c) {
		return
	}
	if next.trust == disputed && vol.recovery == nil {
		// Without a restored snapshot the records are current, and a worker must not attract the volume's users.
		next.trust = confirmed
	}

	switch {
	case next == deleting && c.passRecord != nil:
		vol.standbys.remove(vol, c)
	case next == deleting:
		vol.discard(c)
	case next.state == stateUnrecorded:
		vol.forget(c)
	case next.state == stateUnclaimed && c.state != stateUnclaimed && !vol.isDirectory && next.trust == confirmed:
		vol.enter(c, unrecorded) // the offers show an orphaned reservation, so it needs no record
	case next == standby && vol.liveWithID(c.Source) == nil: // its source has lost the index during the pass
		vol.enter(c, retained)
	default:
		vol.enter(c, next)
	}
}

// isInTransfer reports whether an active move reads or fills a copy. The move checks such a copy itself.
func (vol *Volume) isInTransfer(c *Copy) bool {
	return !c.hasIndex() && slices.ContainsFunc(vol.moves, func(m *Move) bool {
		return m.Active() && (m.Secondary == c || m.From == c)
	})
}

// enter gives a copy a position, and moves its stored entry and its place in the indexes accordingly. It takes the
// instance of a copy that loses its index from the service. c replaces any other record with its ID, as when an orphan
// is attached or a sighting is adopted.
func (vol *Volume) enter(c *Copy, next position) {
	known := vol.copies[c.id]
	hadIndex := known != nil && known.hasIndex()
	keepsIndex := hadIndex && known == c && next.hasIndex()
	if known != nil && !keepsIndex {
		vol.leave(known, c, next)
	}

	c.position = next
	if next.state == stateUnrecorded {
		delete(vol.copies, c.id)
	} else {
		vol.join(c, keepsIndex)
	}

	if hadIndex != c.hasIndex() {
		vol.updateFollowers(c)
	}
	vol.updateSighting(c)
	vol.markChanged(vol.id)
	vol.removeIfEmpty()
}

// leave removes a record from where its present position keeps it. c is about to replace it, or is the same.
func (vol *Volume) leave(known, c *Copy, next position) {
	switch {
	case known.hasIndex():
		vol.live.Remove(known)
		known.displaced = displacement{}
		known.unreachable = false
		if vol.isDirectory {
			vol.driver.Write(directoryKey(known), nil)
		} else {
			vol.owner.Remove(known.user)
		}
	case known.state == stateDeleting:
		vol.releases.remove(known)
	case known.undeleted:
		known.undeleted = false
		vol.driver.Write(undeletedKeys+known.id, nil)
	}

	if known.passRecord != nil && (known != c || !vol.keepsPassRecord(next)) {
		known.passRecord = nil
		delete(vol.passive, known.id)
		vol.standby.cost = nil
		vol.driver.Write(standbyKeys+known.id, nil)
		vol.wakeWorker()
	}

	// Confirming a finished move deletes what it retains, so the move must not keep a copy that has another use now.
	if m := vol.retainerOf(known); m != nil && next.state != stateRetained && !m.Active() {
		m.Secondary = nil
		vol.mover.store(m)
	}
}

func (vol *Volume) keepsPassRecord(next position) bool {
	switch next.state {
	case stateIncoming, stateStandby, stateRetained:
		return true
	case stateUnclaimed:
		return vol.isDirectory
	}
	return false
}

// join stores a copy, and adds it to the indexes for its position.
func (vol *Volume) join(c *Copy, hadIndex bool) {
	setKey(&vol.copies, c.id, c)
	vol.volumes[vol.id] = vol // it was removed if it had neither users nor copies
	switch {
	case c.hasIndex():
		if !hadIndex && !vol.isDirectory {
			c.updateUser()
			vol.live.Put(c, c.location())
			vol.owner.Add(c.user)
		}
	case c.state == stateDeleting:
		vol.releases.add(c)
	case c.state == stateUnclaimed && vol.isDirectory && c.passRecord == nil:
		c.passRecord = vol.undatedRecord()
	}
	if c.passRecord != nil {
		setKey(&vol.passive, c.id, c)
		vol.standby.cost = nil
	}
	vol.storeCopy(c)
}

// updateFollowers is called when a copy has got or lost an index. A complete copy is a standby copy exactly while its
// source has one.
func (vol *Volume) updateFollowers(source *Copy) {
	for _, c := range vol.followersOf(source.id) {
		vol.follow(c, source.id)
	}
}

// follow sets the source of a passive copy. Without one, the copy is retained and gets no more passes.
func (vol *Volume) follow(c *Copy, source string) {
	c.Source = source
	next := c.position
	if live := vol.liveWithID(source); live != nil {
		c.Index = live.Index
		if next == retained {
			next = standby
		}
	} else if next == standby {
		next = retained
	}
	vol.enter(c, next)
}

// forget deletes a copy's record, and leaves its data alone. A disputed reservation stays in dispute.
func (vol *Volume) forget(c *Copy) {
	if c.trust == disputed && c.state != stateUnclaimed && !vol.isDirectory {
		vol.enter(c, unclaimedDisputed)
		return
	}
	vol.enter(c, unrecorded)
}

// discard has a copy's node move it to the trash.
func (vol *Volume) discard(c *Copy) {
	if c.isOnlyInBackups() {
		vol.forget(c)
		return
	}
	c.generation = max(c.generation, vol.evidenceFor(c).reportedGeneration)
	vol.enter(c, deleting)
}
