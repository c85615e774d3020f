package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/services/protection"
)

// Moves that were started together are ordinary ones, with two barriers: they stop their users when all are ready, and
// they switch in one write when all are sealed. If one goes back or fails, so do the others.

func isActive(m *protection.Move) bool { return m.Active() }

// together returns the active moves that were started with m, including m itself.
func (s *state) together(m *protection.Move) (all []*protection.Move) {
	if m.Together == "" {
		return []*protection.Move{m}
	}
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		for _, other := range s.moving[id].moves {
			if other == m || other.Together == m.Together && other.Active() {
				all = append(all, other)
			}
		}
	}
	return all
}

func (s *state) allHaveReached(m *protection.Move, phase string) bool {
	return !slices.ContainsFunc(s.together(m), func(other *protection.Move) bool { return !other.HasReached(phase) })
}

// requestStop is the first barrier. It stops the users of a ready move and of its companions, if all of them may stop.
func (mv *mover) requestStop(now time.Time, m *protection.Move) {
	if mv.failIfIncomplete(now, m) {
		return
	}

	all := mv.together(m)
	obstacle := mv.firstObstacleToStop(now, all)
	for _, other := range all {
		if other.Phase != protection.Ready {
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
		mv.stop(now, mv.services[m.Service], m)
	}
}

// firstObstacleToStop returns why one of the moves cannot stop its users yet, or "".
func (mv *mover) firstObstacleToStop(now time.Time, moves []*protection.Move) string {
	for _, m := range moves {
		if !m.HasReached(protection.Ready) {
			return fmt.Sprintf("%s is still being copied", cmp.Or(GroupVolumePath(m.Service), m.Service))
		}
		if m.Phase != protection.Ready {
			continue
		}
		sv := mv.services[m.Service]
		if why := mv.obstacleToStop(now, sv, m, sv.residentAt(m.Index)); why != "" {
			return why
		}
	}
	return ""
}

// seal is the second barrier. It records that a move may switch, and switches it with its companions once all may.
func (mv *mover) seal(now time.Time, m *protection.Move) {
	if m.Together != "" {
		if m.Phase != protection.Sealed {
			m.Seal()
			mv.store(m)
		}
		if !mv.allHaveReached(m, protection.Sealed) {
			return
		}
	}
	if mv.failIfIncomplete(now, m) {
		return
	}

	for _, other := range mv.together(m) {
		sv := mv.services[other.Service]
		switch i := sv.residentAt(other.Index); {
		case i == nil, i.Lost:
			mv.switchVolumes(now, sv, other, nil)
		case other.SourceDown && i.ID() == other.Source:
			mv.leaveBehind(now, sv, other, i)
		default:
			mv.switchVolumes(now, sv, other, i)
		}
	}
}

// failIfIncomplete fails a planned move to another node that would leave a companion behind, because a user has mounted
// one since the move began. That user could run nowhere. It reports whether it has done so.
func (mv *mover) failIfIncomplete(now time.Time, m *protection.Move) bool {
	sv, all := mv.services[m.Service], mv.together(m)
	isUnplanned := func(o *protection.Move) bool { return o.Kind != protection.Relocation || o.Reverting }
	if i := sv.residentAt(m.Index); i == nil || i.Agent == m.Agent || slices.ContainsFunc(all, isUnplanned) {
		return false
	}
	var left []string
	for _, v := range sv.companions(m.Index) {
		if i := v.instance(); i.Agent != m.Agent && !i.Lost && !slices.Contains(all, v.sv.activeMove(v.index)) {
			left = append(left, v.sv.id)
		}
	}
	if len(left) > 0 {
		mv.fail(now, m, left[0]+" now has a user in common with it, and has to move too: start the move again")
	}
	return len(left) > 0
}

// retreatTogether lets the users run again while a move that has gone back catches up with its companions.
func (mv *mover) retreatTogether(m *protection.Move) {
	if m.HasReached(protection.Stopping) {
		return
	}
	for _, other := range mv.together(m) {
		if !other.HasReached(protection.Stopping) {
			continue
		}
		if other.CopiesInstance() {
			mv.retry(other, protection.Copying)
		} else {
			mv.retry(other, protection.Ready)
		}
	}
}

// failTogether ends the companions of a move that has just ended without a switch.
func (mv *mover) failTogether(now time.Time, m *protection.Move, why string) {
	for _, other := range mv.together(m) {
		if other != m && other.Active() {
			mv.fail(now, other, why)
		}
	}
}

// MovesWith returns the IDs of the services and volumes whose moves were started together with a move.
func (s *Scheduler) MovesWith(m protection.Move) []string {
	ids := []string{m.Service}
	for _, other := range s.Moves() {
		if m.Together != "" && other.Together == m.Together && other.ID != m.ID {
			ids = append(ids, other.Service)
		}
	}
	return ids
}

// revertedWith returns the moves that a revert has to undo, so that no volume is separated from its companions.
func (s *Scheduler) revertedWith(sv *Service, m *protection.Move) ([]*protection.Move, error) {
	all := []*protection.Move{m}
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		for _, other := range s.moving[id].moves {
			if other != m && m.Together != "" && other.Together == m.Together && other.Secondary != nil {
				all = append(all, other)
			}
		}
	}
	for _, v := range sv.companions(m.Index) {
		reverted := func(o *protection.Move) bool { return o.Service == v.sv.id && o.Index == v.index }
		if m.Secondary != nil && v.instance().Host != m.Secondary.Host && !slices.ContainsFunc(all, reverted) {
			return nil, invalid("/service", "%s has to run with %s, which has no previous volumes on %s: use "+
				"`muster service move %[1]s --to %[3]s`", sv.id, v.sv.id, m.Secondary.Host)
		}
	}
	return all, nil
}
