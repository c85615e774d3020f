package reachapi

import (
	"encoding/json"

	"muster/node/apitypes"
	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/node/frameworks/reach"
)

// Paths of the HTTP API.
const (
	Path        = "/muster/v1/reach"       // POST a Proposal to get a Report; nothing is changed
	MembersPath = "/muster/v1/assignments" // GET a list of Member
)

// Proposal is a set of changes whose combined effects are wanted.
type Proposal struct {
	Assignments []Assignment                `json:"assignments,omitempty"`
	Profiles    map[string]*profile.Profile `json:"profiles,omitempty"` // by name; null removes one
	Services    map[string]json.RawMessage  `json:"services,omitempty"` // apps by ID; null removes one
}

// Assignment changes the pool and the labels of one member, or else of those that a selector matches.
type Assignment struct {
	Peer     string             `json:"peer,omitempty"`
	Selector *selector.Selector `json:"selector,omitempty"`
	apitypes.AssignmentChange
}

// Report is the response to a Proposal.
type Report struct {
	Reach []reach.Effect `json:"reach"`
}

// Member is a node as selectors see it. Unlike in the list of members, the node cannot change its name here.
type Member struct {
	Peer         string            `json:"peer"`
	Name         string            `json:"name"`
	Pool         string            `json:"pool"`
	Labels       map[string]string `json:"labels,omitempty"`
	Predecessors []string          `json:"predecessors,omitempty"` // peer IDs of the machines that it has replaced
	Temporary    bool              `json:"temporary,omitempty"`
}
