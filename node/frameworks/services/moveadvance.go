package services

import (
	"time"

	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// advance takes the next step of each move of a service.
func (mv *mover) advance(now time.Time, sv *Service) {
	for _, m := range sv.moves {
		mv.advanceMove(now, sv, m)
	}
}

// advanceMove takes the next step of a move, which gives an instance other volumes: a copy on another node, a restored
// backup, or the volumes that it had before. protection/phase.go has the phases and all their transitions.
//
// The scheduler only decides. Two other inputs drive a move between the calls of this function: an offer reserves the
// new volumes (placeSecondaries), and a worker outside the scheduler copies the data and reports (Scheduler.ReportMove).
//
// Invariants:
//   - Exactly one set of volumes belongs to the instance. The switch is one write to the store, and the old volumes are
//     retained until a user confirms.
//   - From Stopping until the move ends or goes back, no task starts with the instance's index (holdMovingSlots).
//   - The last changes are copied only after the task has ended. If it may have run since, the move goes back with a new
//     attempt number, and the worker's reports about earlier attempts are ignored.
//   - Moves that were started together stop together, and switch in the same write.
func (mv *mover) advanceMove(now time.Time, sv *Service, m *protection.Move) {
	// 1. The worker retries errors forever, so the scheduler must notice that a copy's node will never return.
	mv.failIfCopyIsGone(now, m)

	// 2. If this move has gone back, its companions go back too, so that their users do not stay down while it copies.
	if m.Active() {
		mv.retreatTogether(m)
	}

	// 3. Decide from the state that steps 1 and 2 have left.
	active := sv.Active
	if sv.App == nil {
		active = nil // the service is being deleted
	}
	leftPool := m.Active() && m.Secondary != nil && mv.PoolMismatch(active, m.Secondary.Agent) != ""
	step := m.Next(active, sv.residentAt(m.Index), leftPool)

	// 4. Act. Storing a move marks its service as changed, so the following phase is advanced right away.
	mv.applyStep(now, sv, m, step)
}

// applyStep carries out a decision of Move.Next or Move.Record.
func (mv *mover) applyStep(now time.Time, sv *Service, m *protection.Move, step protection.Step) {
	switch step.Action {
	case protection.Pull:
		mv.pullOnTarget(sv, m)
	case protection.RequestStop:
		mv.requestStop(now, m)
	case protection.Stop:
		mv.stop(now, sv, m)
	case protection.Switch:
		mv.seal(now, m)
	case protection.Trim:
		mv.startTrimming(now, m)
	case protection.Retry:
		if step.Phase == protection.Reserving {
			mv.releaseSecondary(m)
			mv.driver.Revive()
		}
		mv.retry(m, step.Phase)
	case protection.Fail:
		mv.fail(now, m, step.Reason)
	case protection.Store:
		mv.store(m)
	}
}

// failIfCopyIsGone ends a move that cannot reach the copy that it uses, once the copy's node is declared gone.
func (mv *mover) failIfCopyIsGone(now time.Time, m *protection.Move) {
	if m.From == nil || m.Phase != protection.Copying || m.Error == "" {
		return
	}
	mv.recheckSoon(now, m)
	if mv.goneAgents()[m.From.Agent] {
		mv.fail(now, m, "the copy's node "+m.From.Host+" is gone")
	}
}

// pullOnTarget starts to download the images during the copy, so that they do not add to the downtime.
func (mv *mover) pullOnTarget(sv *Service, m *protection.Move) {
	if sv.volume != nil {
		mv.pullForUsers(sv, m)
	} else if !sv.inRollout() {
		mv.images.hasImages(sv, m.Secondary.Agent, m.Secondary.Host)
	}
}

// stop ends the tasks that use the old volumes. It is called until they have ended, and then starts the last copy.
func (mv *mover) stop(now time.Time, sv *Service, m *protection.Move) {
	// Without usable old volumes, there is no task to wait for and nothing more to copy.
	i := sv.residentAt(m.Index)
	if i == nil || i.Lost || (m.SourceDown && i.ID() == m.Source) {
		mv.seal(now, m)
		return
	}

	if sv.volume != nil {
		stopped := mv.stopUsers(now, sv, i.Agent)
		if !stopped {
			return
		}
	}

	switch i.Phase() {
	case instance.Stopping:
		return // the kill is not confirmed yet
	case instance.Dormant:
		mv.fenceVolumes(i)
		m.BeginFinalizing(i.ID())
		mv.store(m)
	default:
		mv.kill(now, i)
	}
}

// retry returns a move to an earlier phase.
func (mv *mover) retry(m *protection.Move, phase string) {
	m.GoBack(phase)
	mv.store(m)
}

// fail ends a move and its companions without changing the instance's volumes. why is "" if the move was canceled.
func (mv *mover) fail(now time.Time, m *protection.Move, why string) {
	if why != "" {
		mv.emit(Event{FailedMove: &protection.Move{ID: m.ID, Kind: m.Kind, Service: m.Service}})
	}

	if !m.Reverting { // the volumes of a revert are the retained ones, which must stay
		mv.releaseSecondary(m)
	}
	m.Abandon(now, why)
	mv.store(m)

	// The move has ended by now, so its companions do not fail it again.
	mv.failTogether(now, m, why)
}
