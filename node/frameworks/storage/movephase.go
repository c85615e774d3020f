package storage

import (
	"slices"
	"time"
)

// Phases of a Move, in order. Only the methods in this file change the phase of a stored move.
//
//	from        to          when                                                 method
//	Reserving   Copying     the target has reserved the new volumes              BeginCopying
//	Copying     Ready       the worker reports Copied                            becomeReady
//	Ready       Stopping    the instance and its companions may stop             BeginStopping
//	Stopping    Finalizing  its task has ended                                   BeginFinalizing
//	Finalizing  Sealed      the worker reports Finalized, and it has companions  Seal
//	Finalizing  Switched    the same, without companions                         Complete
//	Sealed      Switched    all companions are sealed                            Complete
//	active      earlier     the worker's work has become obsolete                GoBack
//	active      Failed      it cannot succeed, or is canceled                    Abandon
//	Switched    Copying     a user reverts it                                    BeginRevert
//
// A move whose old volumes are unavailable skips Finalizing. A revert that is abandoned returns to Switched.
const (
	Reserving  = "reserving"  // waiting for an offer of the target node
	Copying    = "copying"    // the worker fills the new volumes while the instance runs
	Ready      = "ready"      // waiting for the target's images, and for enough other ready instances
	Stopping   = "stopping"   // the instance is being stopped, and may not start again
	Finalizing = "finalizing" // the worker checks that the old volumes are idle, and copies the last changes
	Sealed     = "sealed"     // waiting for its companions: the moves that were started together with it
	Switched   = "switched"   // the instance has the new volumes; the old ones are retained until a user confirms
	Failed     = "failed"     // the instance has kept its volumes
)

// Active reports whether the move is still in progress.
func (m *Move) Active() bool { return m.Phase != Switched && m.Phase != Failed }

// HasReached reports whether an active move is in a phase, or in a later one.
func (m *Move) HasReached(phase string) bool {
	order := []string{Reserving, Copying, Ready, Stopping, Finalizing, Sealed}
	return slices.Index(order, m.Phase) >= slices.Index(order, phase)
}

// hasCompletedPass reports whether an active relocation has filled its target once, even if it has gone back since.
func (m *Move) hasCompletedPass() bool { return m.HasReached(Ready) || m.Transfer.Seconds > 0 }

// BeginCopying starts the transfer into Secondary.
func (m *Move) BeginCopying() {
	m.Phase = Copying
	m.Waiting = ""
}

func (m *Move) becomeReady(t Transfer) {
	m.Phase = Ready
	if m.Reverting {
		return // a revert transfers no data
	}
	if t.BackupTime.IsZero() {
		t.BackupTime = m.Transfer.BackupTime
	}
	m.Transfer = t
}

// BeginStopping forbids new tasks with the move's index.
func (m *Move) BeginStopping(now time.Time) {
	m.Phase = Stopping
	if !m.Reverting { // a revert can be canceled, and Stopped dates the retained data
		m.Stopped = now
	}
}

// BeginFinalizing starts the last copy from the stopped instance with the given ID.
func (m *Move) BeginFinalizing(source string) {
	m.Phase = Finalizing
	m.Source = source
}

// Seal records that the move only waits for its companions.
func (m *Move) Seal() { m.Phase = Sealed }

// Complete records the switch from old, which may be nil, to next. The move retains the volumes of old.
func (m *Move) Complete(now time.Time, old, next *Copy) {
	if m.Reverting {
		m.Kind = Revert
		m.Reverting = false
		m.Transfer = Transfer{}
		m.Stopped = now
	}

	m.Agent = next.Agent
	m.Host = next.Host
	m.FromHost = ""
	if old != nil {
		m.FromHost = old.Host
	}
	m.Secondary = old
	m.Trimming = TrimUnstarted

	m.Phase = Switched
	m.Finished = now
	m.Error = ""
}

// BeginRevert starts the way back to the retained volumes.
func (m *Move) BeginRevert() {
	m.Reverting = true
	m.Error = ""
	m.GoBack(Copying)
}

// GoBack returns to an earlier phase. The new attempt number makes Expects reject the reports that are on their way.
func (m *Move) GoBack(phase string) {
	m.Phase = phase
	m.Attempt++
	if phase == Reserving && m.CopiesInstance() {
		m.Transfer = Transfer{} // the next target has had no pass
	}
}

// Abandon ends the move without a switch. why is "" if it was canceled.
func (m *Move) Abandon(now time.Time, why string) {
	m.Error = why
	m.Waiting = ""
	if m.Reverting {
		m.Reverting = false
		m.GoBack(Switched)
		return
	}
	m.Finished = now
	m.From = nil
	m.GoBack(Failed)
}
