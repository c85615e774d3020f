package storage

import (
	"slices"

	"muster/node/frameworks/instance"
	"muster/offers/extension/generation"
)

// cause is why an index gets another live copy.
type cause int

const (
	firstCopy cause = iota // the index has none, and the copy is new, was undeleted, or was found in use
	assumed                // likewise, but a recovery still waits for nodes that may have a newer one
	backedUp               // the index has none, and the copy stands for its backups
	moved                  // a move, a restore, a recovery or a revert has finished
	attached               // a user has chosen a spare or orphaned reservation
	adopted                // the judge has found a reservation to be current
)

// switchTo makes next the live copy of an index. No other function gives a copy an index, and all its changes reach the
// store in one write. It never deletes data. The previous copy
//
//	moved      is retained, and the caller hands it to the move
//	attached   becomes a spare, with the former index of next or with an unused one
//	adopted    becomes unclaimed, because it may have been given to another index
//
// A move or an attachment only forgets a lost copy. If its node returns, it is found as an orphan.
func (vol *Volume) switchTo(index int, next *Copy, why cause) {
	previous := slices.DeleteFunc(slices.Clone(vol.live.AtIndex[index]), func(c *Copy) bool { return c.id == next.id })
	target := liveConfirmed

	switch why {
	case assumed:
		target = liveUnreported
	case backedUp:
		target = lostConfirmed
	case moved:
		vol.promote(next, index)
		vol.retainPrevious(index, next, previous)
	case attached:
		if next.trust == unreported { // the user's choice does not prove that its node still has it
			target.trust = unreported
		}
		if next.IsLost() {
			target.state = stateLost
		}
		vol.displacePrevious(index, next, previous)
	case adopted:
		if !vol.evidenceFor(next).inUse { // a node that returns later may still run a newer one
			target = liveReported
		}
		for _, c := range previous {
			vol.unclaim(c)
		}
	}

	next.Index = index
	next.leftBehind = false
	next.displaced = displacement{}
	delete(vol.vacated, index)
	vol.enter(next, target)
}

// promote gives the copy that takes over an index a higher generation than any that the index has had.
func (vol *Volume) promote(c *Copy, index int) {
	highest := max(c.Generation(), vol.vacated[index])
	for _, other := range vol.live.AtIndex[index] {
		highest = max(highest, other.generation)
	}
	c.generation = generation.Resumed(generation.Fenced(highest))
}

// fence records that a stopped copy is about to be left. Its node then rejects tasks that expect its old generation.
func (vol *Volume) fence(c *Copy) {
	c.generation = generation.Fenced(c.Generation())
	vol.storeCopy(c)
}

func (vol *Volume) retainPrevious(index int, next *Copy, previous []*Copy) {
	old := vol.liveAt(index)
	if vol.owner != nil {
		vol.owner.Inherit(next.user, vol.InstanceAt(index), index)
	}
	for _, c := range previous {
		c.leftBehind = c.leftBehind || (c.user != nil && c.user.KillPending)
		switch {
		case c.IsLost():
			vol.forget(c)
		case c == old && c.trust == disputed && !vol.isDirectory:
			vol.enter(c, retainedDisputed)
		case c == old:
			vol.enter(c, retained)
		}
	}
}

func (vol *Volume) displacePrevious(index int, next *Copy, previous []*Copy) {
	isOrphan := !next.hasIndex()
	spareIndex := next.Index
	if isOrphan {
		spareIndex = vol.highestIndex(max(index, vol.indexCount()-1)) + 1
	}

	// The previous copy takes over the spare's index. Once it has run there, its generation tells a recovery so, even if
	// next has not run. next is promoted last, because it must have the higher generation.
	if holder := vol.liveAt(index); holder != nil && !isOrphan {
		vol.promote(holder, spareIndex)
	}
	vol.promote(next, index)

	// After a restored snapshot, a user has already compared the copies. Other spares have unrelated data.
	mayHaveOtherWrites := (isOrphan && vol.recovery == nil) || next.isDisplaced()
	others := vol.owner.InstancesAt(index)
	next.user.Spare = !slices.ContainsFunc(others, func(i *instance.Instance) bool { return !i.Spare })

	for _, c := range previous {
		if c.IsLost() {
			vol.forget(c)
			continue
		}
		if mayHaveOtherWrites && !c.isSpare() {
			c.displaced = displacement{Index: index, Time: vol.now}
		}
		c.Index = spareIndex
		vol.storeCopy(c)
		vol.owner.Retire(vol.now, c.user, spareIndex)
	}
	for _, i := range vol.owner.InstancesAt(index) {
		vol.owner.Retire(vol.now, i, spareIndex)
	}
}

// unclaim takes the index from a reservation. If its node has reported it, the judge looks for its index again.
func (vol *Volume) unclaim(c *Copy) {
	f := vol.recovery.SightingOf(c.id)
	if f == nil || c.trust == unreported {
		vol.enter(c, unrecorded)
		return
	}
	if c.trust != disputed {
		f.Index = instance.NoIndex
	}
	vol.enter(c, unclaimedDisputed)
}

// vacate takes its index from a reservation through drop, and lets the index start with a new one.
func (vol *Volume) vacate(c *Copy, drop func(*Copy)) {
	neverRan := c.IsProvisional()
	if !c.isSpare() && c.generation > 0 {
		setKey(&vol.vacated, c.Index, c.generation)
	}
	drop(c)
	vol.owner.KeepIndex(c.user, neverRan)
}
