package apitypes

import (
	"time"

	"muster/consensus/elect"
)

// QuorumView is the response of GET /muster/v1/quorum: the quorum as this node sees it. Only the leader knows the
// members' lag and last contact.
type QuorumView struct {
	Node        string        `json:"node"`
	Role        elect.Role    `json:"role"`
	Term        uint64        `json:"term"`
	Epoch       uint64        `json:"epoch,omitempty"` // epoch of the latest recovery that this node knows of
	Leader      string        `json:"leader,omitempty"`
	Voters      []MemberView  `json:"voters"`
	Standbys    []MemberView  `json:"standbys"`
	LastIndex   uint64        `json:"last_index"`
	Committed   uint64        `json:"committed"`
	Applied     uint64        `json:"applied"`
	LastContact time.Time     `json:"last_contact,omitzero"`
	Fault       string        `json:"fault,omitempty"` // why this running node does not participate
	Lost        bool          `json:"lost,omitempty"`  // the Raft log was damaged; the node cannot vote until restored
	Events      []QuorumEvent `json:"events"`
	Time        time.Time     `json:"time,omitzero"` // the responding node's clock at the time of the response

	Secured bool `json:"secured,omitempty"` // the node knows that the cluster is secured

	// Outdated names the nodes whose role lets them vote, but whose release lacks a feature that the cluster has used.
	Outdated []string `json:"outdated,omitempty"`
}

// Since returns the time elapsed since t on the responding node's clock.
func (v QuorumView) Since(t time.Time) time.Duration { return v.Time.Sub(t) }

// MemberView describes a voter or a standby (a non-voter that replicates the log).
type MemberView struct {
	Peer        string    `json:"peer"`
	Name        string    `json:"name,omitempty"`
	LastContact time.Time `json:"last_contact,omitzero"`
	Lag         uint64    `json:"lag"`
	Alive       bool      `json:"alive"` // according to the responding node's directory
	Zone        string    `json:"zone,omitempty"`
	Started     time.Time `json:"started,omitzero"`
	Why         string    `json:"why,omitempty"` // reason for the member's role, if the responding node knows it
}

// QuorumEvent is an entry in the responding node's quorum history. It records a membership change that the node made as
// the leader, or an event that affected the node.
type QuorumEvent struct {
	Time   time.Time `json:"time"`
	Term   uint64    `json:"term"`
	What   string    `json:"what"`
	Node   string    `json:"node,omitempty"`
	Reason string    `json:"reason,omitempty"`
	Error  string    `json:"error,omitempty"`
}
