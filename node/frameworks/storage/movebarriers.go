package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Moves that were started together are ordinary ones, with two barriers: they stop their users when all are ready, and
// they switch in one write when all are sealed. If one goes back or fails, so do the others.

func isActive(m *Move) bool { return m.Active() }

// together returns the active moves that were started with m, including m itself.
func (cat *core) together(m *Move) (all []*Move) {
	if m.Together == "" {
		return []*Move{m}
	}
	for _, id := range slices.Sorted(maps.Keys(cat.mover.moving)) {
		for _, other := range cat.mover.moving[id].moves {
			if other == m || (other.Together == m.Together && other.Active()) {
				all = append(all, other)
			}
		}
	}
	return all
}

func (cat *core) allHaveReached(m *Move, phase string) bool {
	return !slices.ContainsFunc(cat.together(m), func(other *Move) bool { return !other.HasReached(phase) })
}

// requestStop is the first barrier. It stops the users of a ready move and of its companions, if all of them may stop.
func (mv *mover) requestStop(now time.Time, m *Move) {
	if mv.failIfIncomplete(now, m) || mv.failIfInstantsDiffer(now, m) || mv.failIfBackupsDiffer(now, m) {
		return
	}

	all := mv.together(m)
	obstacle := mv.firstObstacleToStop(now, all)
	for _, other := range all {
		if other.Phase != Ready {
			continue
		}
		other.Waiting = obstacle
		if obstacle == "" {
			other.BeginStopping(now)
			mv.store(other)
		}
	}

	// The companions stop when their own services are reconciled.
	if obstacle == "" {
		mv.stop(now, mv.volumes[m.Service], m)
	}
}

// firstObstacleToStop returns why one of the moves cannot stop its users yet, or "".
func (mv *mover) firstObstacleToStop(now time.Time, moves []*Move) string {
	for _, m := range moves {
		if !m.HasReached(Ready) {
			return fmt.Sprintf("%s is still being copied", cmp.Or(GroupVolumePath(m.Service), m.Service))
		}
		if m.Phase != Ready {
			continue
		}
		if name := mv.awaitedMember(m); name != "" {
			return name + " has the same writer, and its recovery has not begun"
		}
		vol := mv.volumes[m.Service]
		if why := mv.obstacleToStop(now, vol, m, vol.liveAt(m.Index)); why != "" {
			return why
		}
	}
	return ""
}

// seal is the second barrier. It records that a move may switch, and switches it with its companions once all may.
func (mv *mover) seal(now time.Time, m *Move) {
	if m.Together != "" {
		if m.Phase != Sealed {
			m.Seal()
			mv.store(m)
		}
		if !mv.allHaveReached(m, Sealed) {
			return
		}
	}
	if mv.failIfIncomplete(now, m) {
		return
	}

	for _, other := range mv.together(m) {
		vol := mv.volumes[other.Service]
		if live := vol.liveAt(other.Index); other.SourceDown && other.isSource(live) {
			mv.leaveBehind(now, vol, live)
		}
		mv.finish(now, vol, other)
	}
}

// failIfIncomplete fails a planned move to another node that would leave a companion behind, because a user has mounted
// one since the move began. That user could run nowhere. It reports whether it has done so.
func (mv *mover) failIfIncomplete(now time.Time, m *Move) bool {
	vol, all := mv.volumes[m.Service], mv.together(m)
	isUnplanned := func(o *Move) bool { return o.Kind != Relocation || o.Reverting }
	if live := vol.liveAt(m.Index); live == nil || live.Agent == m.Agent || slices.ContainsFunc(all, isUnplanned) {
		return false
	}
	var left []string
	for _, v := range vol.companions(m.Index) {
		if live := v.live(); live.Agent != m.Agent && !live.IsLost() && !slices.Contains(all, v.vol.activeMove(v.index)) {
			left = append(left, v.vol.id)
		}
	}
	if len(left) > 0 {
		mv.fail(now, m, left[0]+" now has a user in common with it, and has to move too: start the move again")
	}
	return len(left) > 0
}

// retreatTogether lets the users run again while a move that has gone back catches up with its companions.
func (mv *mover) retreatTogether(m *Move) {
	if m.HasReached(Stopping) {
		return
	}
	for _, other := range mv.together(m) {
		if !other.HasReached(Stopping) {
			continue
		}
		if other.CopiesInstance() {
			mv.retry(other, Copying)
		} else {
			mv.retry(other, Ready)
		}
	}
}

// failTogether ends the companions of a move that has just ended without a switch.
func (mv *mover) failTogether(now time.Time, m *Move, why string) {
	for _, other := range mv.together(m) {
		if other != m && other.Active() {
			mv.fail(now, other, why)
		}
	}
}

// MovesWith returns the IDs of the services and volumes whose moves were started together with a move.
func (cat *Catalog) MovesWith(m Move) []string {
	ids := []string{m.Service}
	for _, other := range cat.Moves() {
		if m.Together != "" && other.Together == m.Together && other.ID != m.ID {
			ids = append(ids, other.Service)
		}
	}
	return ids
}

// revertedWith returns the moves that a revert has to undo, so that no volume is separated from its companions.
func (cat *Catalog) revertedWith(vol *Volume, m *Move) ([]*Move, error) {
	all := []*Move{m}
	for _, id := range slices.Sorted(maps.Keys(cat.mover.moving)) {
		for _, other := range cat.mover.moving[id].moves {
			if other != m && m.Together != "" && other.Together == m.Together && other.Secondary != nil {
				all = append(all, other)
			}
		}
	}
	for _, v := range vol.companions(m.Index) {
		reverted := func(o *Move) bool { return o.Service == v.vol.id && o.Index == v.index }
		if m.Secondary != nil && v.live().Host != m.Secondary.Host && !slices.ContainsFunc(all, reverted) {
			return nil, invalid("/service", "%s has to run with %s, which has no previous volumes on %s: use "+
				"`muster service move %[1]s --to %[3]s`", vol.id, v.vol.id, m.Secondary.Host)
		}
	}
	return all, nil
}
