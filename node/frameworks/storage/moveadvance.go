package storage

import (
	"fmt"
	"time"

	"muster/node/frameworks/instance"
)

// advanceMove takes the next step of a move, which gives an instance other volumes: a copy on another node, a restored
// backup, or the volumes that it had before. movephase.go has the phases and all their transitions.
//
// The catalog only decides. Two other inputs drive a move between the calls of this function: an offer reserves the
// new volumes (placeSecondaries), and a worker outside the catalog copies the data and reports (ReportMove).
//
// Invariants:
//   - Exactly one set of volumes belongs to the instance. The switch is one write to the store, and the old volumes are
//     retained until a user confirms.
//   - From Stopping until the move ends or goes back, no task starts with the instance's index (MayMount).
//   - The last changes are copied only after the task has ended. If it may have run since, the move goes back with a new
//     attempt number, and the worker's reports about earlier attempts are ignored.
//   - Moves that were started together stop together, and switch in the same write.
func (mv *mover) advanceMove(now time.Time, vol *Volume, m *Move) {
	// 1. The worker retries errors forever, so the scheduler must notice that a node will never return.
	mv.failIfNodeIsGone(now, m)
	mv.followHeir(vol, m)

	// 2. If this move has gone back, its companions go back too, so that their users do not stay down while it copies.
	if m.Active() {
		mv.retreatTogether(m)
	}

	// 3. Decide from the state that steps 1 and 2 have left.
	active := vol.active()
	if vol.latest() == nil {
		active = nil // the service is being deleted
	}
	leftPool := m.Active() && m.Secondary != nil && mv.agents.PoolMismatch(active, m.Secondary.Agent) != ""
	step := m.Next(active, vol.liveAt(m.Index), leftPool)

	// 4. Act. Storing a move marks its service as changed, so the following phase is advanced right away.
	mv.applyStep(now, vol, m, step)
}

// applyStep carries out a decision of Move.Next or Move.Record.
func (mv *mover) applyStep(now time.Time, vol *Volume, m *Move, step moveStep) {
	switch step.action {
	case stepPull:
		mv.pullOnTarget(vol, m)
	case stepRequestStop:
		mv.requestStop(now, m)
	case stepStop:
		mv.stop(now, vol, m)
	case stepSwitch:
		mv.seal(now, m)
	case stepTrim:
		mv.startTrimming(now, m)
	case stepRetry:
		if step.Phase == Reserving {
			mv.releaseSecondary(m)
			mv.driver.Revive()
		}
		mv.retry(m, step.Phase)
	case stepFail:
		mv.fail(now, m, step.Reason)
	case stepGiveUp:
		if !m.Reverting {
			mv.forgetSecondary(m)
		}
		mv.fail(now, m, step.Reason)
	case stepStore:
		mv.store(m)
	}
}

// failIfNodeIsGone ends a move once its target, or the node of the copy that it has yet to read, is declared gone.
func (mv *mover) failIfNodeIsGone(now time.Time, m *Move) {
	if !m.Active() {
		return
	}
	mv.recheckSoon(now, m)
	switch target := m.target(); {
	case m.From != nil && m.Phase == Copying && mv.isNodeGone(m.From):
		mv.fail(now, m, "the copy's node "+m.From.Host+" is gone")
	case mv.isNodeGone(target):
		mv.fail(now, m, "the target node "+target.Host+" is gone")
	}
}

// pullOnTarget starts to download the images during the copy, so that they do not add to the downtime.
func (mv *mover) pullOnTarget(vol *Volume, m *Move) {
	if vol.isDirectory {
		mv.pullForUsers(vol, m)
	} else {
		vol.owner.PullImages(m.Secondary.Agent, m.Secondary.Host)
	}
}

// stop ends the tasks that use the live copy. It is called until they have ended, and then starts the last pass.
func (mv *mover) stop(now time.Time, vol *Volume, m *Move) {
	// Without a usable live copy, there is no task to wait for and nothing more to copy.
	live := vol.liveAt(m.Index)
	if live == nil || live.IsLost() || (m.SourceDown && live.id == m.Source) {
		mv.seal(now, m)
		return
	}
	if claim := vol.claim(); claim != nil {
		m.Waiting = claim.Obstacle
	}
	if vol.stopTasksOn(now, live) {
		vol.fence(live)
		m.BeginFinalizing(live.id)
		mv.store(m)
	}
}

// stopTasksOn kills the tasks that have a live copy, and reports whether all have ended.
func (vol *Volume) stopTasksOn(now time.Time, live *Copy) (stopped bool) {
	if vol.isDirectory {
		return vol.mover.stopUsers(now, vol, live.Agent)
	}
	if live.user.Phase() == instance.Active {
		vol.owner.Kill(now, live.user)
	}
	return live.isIdle()
}

// retry returns a move to an earlier phase.
func (mv *mover) retry(m *Move, phase string) {
	m.GoBack(phase)
	mv.store(m)
}

// fail ends a move and its companions without changing the instance's volumes. why is "" if the move was canceled.
func (mv *mover) fail(now time.Time, m *Move, why string) {
	if why != "" {
		mv.output.FailedMoves = append(mv.output.FailedMoves, Move{ID: m.ID, Kind: m.Kind, Service: m.Service})
	}

	ownError := why
	switch vol := mv.volumes[m.Service]; {
	case m.Reverting: // its volumes are the retained ones, which must stay
	case vol.targetOutlivesSource(m):
		ownError += fmt.Sprintf("; its unfinished copy on %s is kept, but lacks the latest changes: to use it, run %s",
			m.Secondary.Host, AttachCommand(m.Secondary.id, m.Index))
		mv.keepSecondary(vol, m)
	default:
		mv.releaseSecondary(m)
	}
	m.Abandon(now, ownError)
	mv.store(m)

	// The move has ended by now, so its companions do not fail it again.
	mv.failTogether(now, m, why)
}

// targetOutlivesSource reports whether a move has filled a copy of its own from a source whose node is gone. That copy
// may be the only one. A user who wipes the source, or deletes the service, gives up the data instead.
func (vol *Volume) targetOutlivesSource(m *Move) bool {
	if !m.CopiesInstance() || m.Secondary == nil || m.InPlace() || !m.hasCompletedPass() || vol.latest() == nil {
		return false
	}
	source := vol.copies[m.Source]
	if source == nil {
		return true
	}
	// The move can fail with a companion before its own source is marked as lost.
	return source.state != stateDeleting && (source.IsLost() || vol.isNodeGone(source))
}
