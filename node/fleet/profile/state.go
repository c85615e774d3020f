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
	Current     State = "current"
	Pending     State = "pending"
	Offline     State = "offline" // pending until the node returns
	Changing    State = "changing"
	Failed      State = "failed"
	Skipped     State = "skipped"
	Unsupported State = "unsupported" // the node's release has no stored settings
	Diverged    State = "diverged"    // the node runs a revision that the leader does not know, as after a restore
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
	Role    waves.Role
	Online  bool
	Blocked bool   // the node votes, and an upgrade is restarting a voter
	Running string // the revision that the node publishes; "" for an older release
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
	case n.Failure != "" && n.Attempt.Digest == wanted:
		return Failed
	case n.Online && n.Running == "" && wanted+n.Applied.Digest != "":
		return Unsupported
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
	case n.Failure == "":
		return false
	case n.Running == n.Attempt.ID:
		n.Record = Record{Applied: n.Attempt, Skipped: n.Skipped}
	case n.Attempt.Digest != n.Wanted.Digest() && n.Online && n.Running == cmp.Or(n.Applied.ID, NoRevision):
		n.Attempt, n.Failure = Revision{}, ""
	}
	return n.Failure == ""
}

// NextWave returns the peer IDs of the nodes to change now. Only the nodes in succeeded make a wave larger.
func NextWave(nodes []Node, succeeded map[string]bool) ([]string, waves.Status) {
	list := make([]waves.Node, len(nodes))
	for i, n := range nodes {
		list[i] = waves.Node{ID: n.Peer, Role: n.Role, Online: n.Online && n.Running != OnTrial && !n.Blocked}
		switch state := n.State(); {
		case state == Pending || state == Offline:
			list[i].State = waves.Pending
		case state == Changing:
			list[i].State = waves.Changing
		case state == Failed:
			list[i].State = waves.Failed
		case state == Current && succeeded[n.Peer]:
			list[i].State = waves.Done
		}
	}
	wave, status := waves.Next(list, waves.DefaultSize)
	if status == waves.AwaitingOffline && slices.ContainsFunc(nodes, func(n Node) bool { return n.State() == Pending }) {
		status = waves.Running // the node waits for an upgrade
	}
	return wave, status
}
