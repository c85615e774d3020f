package storage

import (
	"muster/node/frameworks/definition"
)

// moveAction is what the scheduler must do for a move.
type moveAction int

// The actions of a moveStep.
const (
	stepWait        moveAction = iota
	stepStore                  // the move has changed
	stepPull                   // download the images on the target while the data is being copied
	stepRequestStop            // enter Stopping if the instance may stop
	stepStop                   // kill the instance, and enter Finalizing once its task has ended
	stepSwitch                 // give the index to the secondary volumes, once all that move together may
	stepRetry                  // return to moveStep.Phase
	stepFail                   // end the move, and destroy its new volumes
	stepGiveUp                 // like stepFail, but its new volumes may have the latest data, so they become orphans
	stepTrim                   // unreserve everything but the retained volumes
)

// moveStep is a decision about a move.
type moveStep struct {
	action moveAction
	Phase  string // for stepRetry
	Reason string // for stepFail
}

func retry(phase string) moveStep { return moveStep{action: stepRetry, Phase: phase} }
func fail(reason string) moveStep { return moveStep{action: stepFail, Reason: reason} }

// Next decides how a move continues. a is the service's active definition, or nil if it was deleted. live is the copy
// that has the move's index, or nil. leftPool tells that a excludes the target's pool.
func (m *Move) Next(a *definition.App, live *Copy, leftPool bool) moveStep {
	if !m.Active() {
		return moveStep{action: stepTrim}
	}
	if reason := m.reasonToFail(a, live, leftPool); reason != "" {
		return fail(reason)
	}

	switch m.Phase {
	case Copying:
		return moveStep{action: stepPull}
	case Ready:
		return moveStep{action: stepRequestStop}
	case Stopping:
		return moveStep{action: stepStop}
	case Finalizing:
		if m.isSource(live) && live.isIdle() {
			return moveStep{action: stepWait} // for the worker
		}
		return m.stopAgain()
	case Sealed:
		if m.SourceDown || !m.isSource(live) || live.isIdle() {
			return moveStep{action: stepSwitch}
		}
		return m.stopAgain()
	default:
		return moveStep{action: stepWait} // for an offer
	}
}

// reasonToFail returns why an active move can no longer succeed, or "".
func (m *Move) reasonToFail(a *definition.App, live *Copy, leftPool bool) string {
	switch {
	case a == nil:
		return "the service was deleted"
	case a.IsGlobal() && !m.staysOnNode(live):
		return "the service is global, and the instance is not on the target node"
	case leftPool:
		return m.Secondary.Host + " is no longer in one of the service's pools"
	case m.CopiesInstance() && !m.isSource(live):
		return "the instance no longer has the volumes that were being copied"
	default:
		return ""
	}
}

// isSource reports whether live, which may be nil, has the volumes that the move leaves.
func (m *Move) isSource(live *Copy) bool {
	return live != nil && !live.IsLost() && live.ID() == m.Source
}

// stopAgain is the step for a move whose instance is no longer the stopped one, as when a task that seemed lost returns.
func (m *Move) stopAgain() moveStep {
	if m.CopiesInstance() {
		return retry(Copying) // the task may have written since the last copy
	}
	return retry(Stopping)
}

// target returns the copy to which an active move switches. If there is none, the result has only the node.
func (m *Move) target() *Copy {
	if m.Secondary != nil {
		return m.Secondary
	}
	return &Copy{Agent: m.Agent, Host: m.Host}
}

// staysOnNode reports whether a move stays on the node of live, which may be nil, as a global service requires.
func (m *Move) staysOnNode(live *Copy) bool {
	if live == nil {
		return false
	}
	target := m.target()
	hasLeft := live.IsLost() || live.unreachable
	return live.Agent == target.Agent || (hasLeft && live.Host == target.Host)
}

// Expects reports whether a report is about the move's current work.
func (m *Move) Expects(r MoveReport) bool {
	if m.Attempt != r.Attempt || !m.Active() || m.Phase == Reserving {
		return false
	}
	switch r.Outcome {
	case Copied:
		return m.Phase == Copying
	case Finalized:
		return m.Phase == Finalizing
	case Damaged:
		return m.RestoresCopy()
	default:
		return true
	}
}

// Record copies an expected report into the move, and decides how it continues. obstructed tells that the instance
// could not start on the target.
func (m *Move) Record(r MoveReport, obstructed bool) moveStep {
	repeated := m.Error == r.Error
	m.Error = r.Error

	switch r.Outcome {
	case Progressing:
		if r.Transfer.Seconds > 0 {
			m.Transfer = r.Transfer
			return moveStep{action: stepStore}
		}

	case Copied:
		m.becomeReady(r.Transfer)
		return moveStep{action: stepStore}

	case Finalized:
		if !obstructed {
			m.Unfenced = r.Unfenced
			return moveStep{action: stepSwitch}
		}
		// The instance must not stay down while the target is unavailable.
		if m.CopiesInstance() {
			return retry(Copying)
		}
		return retry(Ready)

	case Interrupted:
		if m.CopiesInstance() && m.Phase != Copying {
			return retry(Copying) // the instance runs on the source while the worker tries again
		}

	case NotCreated:
		usesExistingVolumes := m.Reverting || (m.InPlace() && m.RestoresCopy())
		if usesExistingVolumes {
			return fail(r.Error)
		}
		return retry(Reserving)

	case Outdated:
		return moveStep{action: stepGiveUp, Reason: r.Error}

	case FailedPermanently, Damaged, NoCommonBackup:
		return fail(r.Error)
	}

	// The worker continues in the same phase, so only a new error, or the end of one, is worth a write.
	if repeated {
		return moveStep{action: stepWait}
	}
	return moveStep{action: stepStore}
}
