package protection

import (
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/instance"
)

// Action is what the scheduler must do for a move.
type Action int

// The actions of a Step.
const (
	Wait        Action = iota
	Store              // the move has changed
	Pull               // download the images on the target while the data is being copied
	RequestStop        // enter Stopping if the instance may stop
	Stop               // kill the instance, and enter Finalizing once its task has ended
	Switch             // give the index to the secondary volumes, once all that move together may
	Retry              // return to Step.Phase
	Fail               // end the move, and destroy its new volumes
	Trim               // unreserve everything but the retained volumes
)

// Step is a decision about a move.
type Step struct {
	Action Action
	Phase  string // for Retry
	Reason string // for Fail
}

func retry(phase string) Step { return Step{Action: Retry, Phase: phase} }
func fail(reason string) Step { return Step{Action: Fail, Reason: reason} }

// Next decides how a move continues. a is the service's active definition, or nil if it was deleted. i is the instance
// that has the move's index, or nil. leftPool tells that a excludes the target's pool.
func (m *Move) Next(a *definition.App, i *instance.Instance, leftPool bool) Step {
	if !m.Active() {
		return Step{Action: Trim}
	}
	if reason := m.reasonToFail(a, i, leftPool); reason != "" {
		return fail(reason)
	}

	switch m.Phase {
	case Copying:
		return Step{Action: Pull}
	case Ready:
		return Step{Action: RequestStop}
	case Stopping:
		return Step{Action: Stop}
	case Finalizing:
		if m.isSource(i) && i.Dormant {
			return Step{Action: Wait} // for the worker
		}
		return m.stopAgain()
	case Sealed:
		if m.SourceDown || !m.isSource(i) || i.Dormant {
			return Step{Action: Switch}
		}
		return m.stopAgain()
	default:
		return Step{Action: Wait} // for an offer
	}
}

// reasonToFail returns why an active move can no longer succeed, or "".
func (m *Move) reasonToFail(a *definition.App, i *instance.Instance, leftPool bool) string {
	switch {
	case a == nil:
		return "the service was deleted"
	case a.IsGlobal() && !m.staysOnNode(i):
		return "the service is global, and the instance is not on the target node"
	case leftPool:
		return m.Secondary.Host + " is no longer in one of the service's pools"
	case m.CopiesInstance() && !m.isSource(i):
		return "the instance no longer has the volumes that were being copied"
	default:
		return ""
	}
}

// isSource reports whether i, which may be nil, has the volumes that the move leaves.
func (m *Move) isSource(i *instance.Instance) bool { return i != nil && !i.Lost && i.ID() == m.Source }

// stopAgain is the step for a move whose instance is no longer the stopped one, as when a task that seemed lost returns.
func (m *Move) stopAgain() Step {
	if m.CopiesInstance() {
		return retry(Copying) // the task may have written since the last copy
	}
	return retry(Stopping)
}

// staysOnNode reports whether a move leaves the instance i on its node, as a global service requires. i may be nil.
func (m *Move) staysOnNode(i *instance.Instance) bool {
	target := &instance.Instance{Agent: m.Agent, Host: m.Host}
	if m.Secondary != nil {
		target = m.Secondary
	}
	return i != nil && (i.Agent == target.Agent || (i.Lost && i.Host == target.Host))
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
func (m *Move) Record(r MoveReport, obstructed bool) Step {
	repeated := m.Error == r.Error
	m.Error = r.Error

	switch r.Outcome {
	case Copied:
		m.becomeReady(r.Transfer)
		return Step{Action: Store}

	case Finalized:
		if !obstructed {
			m.Unfenced = r.Unfenced
			return Step{Action: Switch}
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
		if !m.Reverting {
			m.Secondary = nil // the volumes may have the latest data, so they become orphans instead of being destroyed
		}
		return fail(r.Error)

	case FailedPermanently, Damaged:
		return fail(r.Error)
	}

	// The worker continues in the same phase, so only a new error, or the end of one, is worth a write.
	if repeated {
		return Step{Action: Wait}
	}
	return Step{Action: Store}
}
