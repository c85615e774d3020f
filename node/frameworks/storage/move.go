package storage

import (
	"maps"
	"slices"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// mover stores the moves, and applies the steps that movesteps.go decides. See advanceMove for the whole path.
type mover struct {
	*core
	moving map[string]*Volume // the volumes that have moves, by ID
}

// Moves returns all moves, oldest first.
func (cat *Catalog) Moves() (out []Move) {
	for _, vol := range cat.mover.moving {
		for _, m := range vol.moves {
			out = append(out, vol.snapshotOf(m))
		}
	}
	slices.SortFunc(out, func(a, b Move) int { return ByStart(&a, &b) })
	return out
}

func (vol *Volume) snapshotOf(m *Move) Move {
	out := *m
	out.From = m.From.snapshot()
	out.Secondary = m.Secondary.snapshot()
	out.Current = vol.liveAt(m.Index).snapshot()
	return out
}

// retainerOf returns the move that owns a copy, or nil. A move that only borrows the copy does not.
func (vol *Volume) retainerOf(c *Copy) *Move {
	for _, m := range vol.moves {
		if m.Secondary == c && c != nil && !m.InPlace() {
			return m
		}
	}
	return nil
}

// withSecondary returns the move that holds the copy with an ID, or nil.
func (mv *mover) withSecondary(id string) (*Volume, *Move) {
	vol := mv.moving[placement.ServiceOf(id)]
	if vol == nil {
		return nil, nil
	}
	for _, m := range vol.moves {
		if m.Secondary != nil && m.Secondary.id == id {
			return vol, m
		}
	}
	return nil, nil
}

// IsMoving reports whether any index has an active move.
func (vol *Volume) IsMoving() bool { return slices.ContainsFunc(vol.moves, (*Move).Active) }

// HasMove reports whether an index has an active move.
func (vol *Volume) HasMove(index int) bool { return vol.activeMove(index) != nil }

// MoveCount returns the number of moves, including the finished ones that no user has confirmed.
func (vol *Volume) MoveCount() int { return len(vol.moves) }

// IncomingInstances returns the instances that will get the copies which the active moves are filling.
func (vol *Volume) IncomingInstances() (all []*instance.Instance) {
	for _, m := range vol.moves {
		if m.Active() && m.Secondary != nil {
			i := *m.Secondary.user
			i.Index = m.Index
			i.Agent = m.Secondary.Agent
			all = append(all, &i)
		}
	}
	return all
}

func (vol *Volume) invalidateUsage(index int) {
	if vol.owner != nil {
		vol.owner.InvalidateUsage(index)
	}
}

func (mv *mover) find(matches func(*Move) bool) (*Volume, *Move) {
	for _, id := range slices.Sorted(maps.Keys(mv.moving)) {
		if at := slices.IndexFunc(mv.moving[id].moves, matches); at >= 0 {
			return mv.moving[id], mv.moving[id].moves[at]
		}
	}
	return nil, nil
}

func (mv *mover) store(m *Move) {
	mv.driver.Write(moveKeys+m.ID, mv.recordOfMove(m))
	mv.volumes[m.Service].invalidateUsage(m.Index)
	mv.markChanged(m.Service)
	mv.wakeWorker()
}

func (mv *mover) add(vol *Volume, m *Move) {
	vol.moves, mv.moving[vol.id] = append(vol.moves, m), vol
	slices.SortFunc(vol.moves, ByStart)
	vol.invalidateUsage(m.Index)
}

// remove removes a move and destroys its secondary volumes.
func (mv *mover) remove(vol *Volume, m *Move) {
	if m.Active() {
		defer mv.failTogether(mv.now, m, "the move of "+m.Service+" was canceled")
	}
	mv.releaseSecondary(m)
	mv.drop(vol, m)
}

// drop deletes the record of a move that holds no copy.
func (mv *mover) drop(vol *Volume, m *Move) {
	vol.invalidateUsage(m.Index)
	vol.moves = slices.DeleteFunc(slices.Clone(vol.moves), func(o *Move) bool { return o == m })
	if len(vol.moves) == 0 {
		delete(mv.moving, vol.id)
	}
	mv.driver.Write(moveKeys+m.ID, nil)
	mv.markChanged(vol.id)
	mv.wakeWorker()
}

func (mv *mover) releaseSecondary(m *Move) {
	c, isOwned := m.Secondary, !m.InPlace()
	m.Secondary = nil
	if m.UpdatesStandby() {
		m.From = nil
	}
	if c != nil && isOwned {
		vol := mv.volumes[m.Service]
		vol.rememberDeleted(m.Index, c, m.Stopped)
		vol.discard(c)
	}
}

// forgetSecondary takes a move's copy from it, and leaves the data on its node.
func (mv *mover) forgetSecondary(m *Move) {
	c, isOwned := m.Secondary, !m.InPlace()
	m.Secondary = nil
	if c != nil && isOwned {
		mv.volumes[m.Service].forget(c)
	}
}

// keepSecondary is forgetSecondary for a copy that users must be able to find. The offers show a reservation as an
// orphan, but a directory needs a record.
func (mv *mover) keepSecondary(vol *Volume, m *Move) {
	c := m.Secondary
	mv.forgetSecondary(m)
	if vol.isDirectory {
		vol.enter(c, unclaimed)
	}
}
