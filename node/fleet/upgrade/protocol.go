package upgrade

import (
	"time"

	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
)

// Label in a node's directory record shows whether it accepts upgrades.
const Label = rollout.ConsentLabel

// Values of Label.
const (
	accepting  = "yes"
	signedOnly = "signed"
	optedOut   = rollout.OptedOut
	onTrial    = rollout.OnTrial // it is trying out a binary or settings, and is about to restart again
)

const optOutReason = "it has opted out with the setting no_upgrades"

// instructionPath is the route that takes a signed instruction and returns a report. The two ends run different
// releases, so both ignore unknown fields.
const instructionPath = release.Path + "/instruction"

// instruction makes one node download a release. The leader repeats it until the node reports an outcome.
type instruction struct {
	Peer          string          `json:"peer"`
	Attempt       string          `json:"attempt"`
	Tarball       release.Tarball `json:"tarball"`
	Install       bool            `json:"install,omitempty"` // also restart with it, if the download is complete
	HealthTimeout time.Duration   `json:"health_timeout"`

	// Rollback selects the node's previous binary, which must support the kind of operation in Operations. Tarball then
	// has only the architecture.
	Rollback   bool `json:"rollback,omitempty"`
	Operations int  `json:"operations,omitempty"`
}

// report is a node's response to an instruction.
type report struct {
	Attempt string        `json:"attempt"`
	State   release.State `json:"state"`
	Reason  string        `json:"reason,omitempty"`
}
