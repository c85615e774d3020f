package profile

import (
	"cmp"
	"slices"

	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

// State is a node's progress toward its stored settings.
type State string

const (
	Current  State = "current"
	Pending  State = "pending"
	Offline  State = "offline" // pending until the node returns
	Changing State = "changing"
	Failed   State = "failed"
	Skipped  State = "skipped"
	Diverged State = "diverged" // the node runs a revision that the leader does not know, as after a restore
)

// Revision identifies one delivery of values to one node.
type Revision struct {
	ID     string `json:"id"` // random
	Digest string `json:"digest,omitempty"`
	// Description holds the values that change how the node's agent describes itself.
	Description map[string]string `json:"description,omitempty"`
}

// Record is the replicated state of one node's settings.
type Record struct {
	Applied    Revision `json:"applied,omitzero"`
	Overridden []string `json:"overridden,omitempty"` // keys of Applied that the node sets or locks itself
	Attempt    Revision `json:"attempt,omitzero"`
	Failure    string   `json:"failure,omitempty"` // of Attempt
	Resend     bool     `json:"resend,omitempty"`  // an admin has asked to replace a diverged node's settings
	Skipped    bool     `json:"skipped,omitempty"`
	Rollout    string   `json:"rollout,omitempty"` // the ID of the rollout during which Applied was confirmed
}

// Values of Node.Running other than a revision's ID.
const (
	NoRevision = "none"
	OnTrial    = "trial" // the daemon is about to restart
)

// Node holds all facts about one member.
type Node struct {
	selector.Node
	Record
	Online  bool
	Running string // the revision that the node publishes; "" if the leader has not received its record
	Wanted  Values
}

// State returns the node's progress.
func (n Node) State() State {
	wanted := n.Wanted.Digest()
	switch {
	case n.Skipped:
		return Skipped
	case n.Attempt.ID != "" && n.Failure == "":
		return Changing
	case n.Wanted.Unreadable() != "":
		return Diverged
	case n.Failure != "" && n.Attempt.Digest == wanted:
		return Failed
	case n.RunsUnknownRevision() && !n.Resend:
		return Diverged
	case n.Applied.Digest != wanted || n.Resend:
		if !n.Online {
			return Offline
		}
		return Pending
	case n.Online && n.Running != "" && n.Running != OnTrial && n.Running != cmp.Or(n.Applied.ID, NoRevision):
		return Diverged
	}
	return Current
}

// RunsUnknownRevision reports whether the node has settings that may be newer than the replicated state.
func (n Node) RunsUnknownRevision() bool {
	return n.Online && !slices.Contains([]string{"", NoRevision, OnTrial, n.Applied.ID, n.Attempt.ID}, n.Running)
}

// ClearObsoleteFailure updates the record if the attempt has succeeded after its timeout, or if it is over and its values
// are no longer wanted. It reports whether the record has changed.
func (n *Node) ClearObsoleteFailure() bool {
	switch {
	case n.Failure == "", n.Wanted.Unreadable() != "":
		return false
	case n.Running == n.Attempt.ID:
		n.Record = Record{Applied: n.Attempt, Skipped: n.Skipped}
	case n.Attempt.Digest != n.Wanted.Digest() && n.Online && n.Running == cmp.Or(n.Applied.ID, NoRevision):
		n.Attempt, n.Failure = Revision{}, ""
	}
	return n.Failure == ""
}

// Shared returns the state in the terms that all kinds of rollouts use.
func (s State) Shared() waves.State {
	switch s {
	case Current:
		return waves.Done
	case Pending:
		return waves.Pending
	case Changing:
		return waves.Changing
	}
	return waves.State(s)
}
