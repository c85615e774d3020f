package apitypes

import "time"

// DefaultOverlap is how long certificates from the old CA remain valid alongside those from the new one.
const DefaultOverlap = 7 * 24 * time.Hour

// Steps of a rotation.
const (
	StepIntroduced = "introduced" // the new CA is being distributed to the members
	StepIssuing    = "issuing"    // the new CA issues certificates, and both CAs are trusted
)

// CAView is the response of GET /muster/v1/authority.
type CAView struct {
	Number      uint64        `json:"number"` // sequence number of the CA; the first is 0
	Fingerprint string        `json:"fingerprint"`
	Since       time.Time     `json:"since,omitzero"` // unset for the cluster's first CA
	Rotation    *RotationView `json:"rotation,omitempty"`
}

// RotationView describes a CA rotation that is in progress.
type RotationView struct {
	Number      uint64          `json:"number"`
	Fingerprint string          `json:"fingerprint"`
	Step        string          `json:"step"`
	Began       time.Time       `json:"began"`
	Ends        time.Time       `json:"ends,omitzero"` // end of the overlap; set in StepIssuing
	Overlap     float64         `json:"overlap"`       // seconds
	Behind      []PendingMember `json:"behind"`        // members that have not completed the current step
}

// PendingMember describes a member that has not completed the current step of a CA rotation.
type PendingMember struct {
	Name     string    `json:"name"`
	Peer     string    `json:"peer"`
	Alive    bool      `json:"alive"` // if true, the rotation waits for this member
	LastSeen time.Time `json:"last_seen,omitzero"`
}

// RotateRequest is the request body of POST /muster/v1/authority/rotate.
type RotateRequest struct {
	Overlap *float64 `json:"overlap"` // how long both CAs are trusted, in seconds; defaults to a week
}

// TokenRequest is the request body of POST /muster/v1/tokens.
type TokenRequest struct {
	Role string  `json:"role"` // any, voter, worker or gateway [worker]
	Uses uint32  `json:"uses"` // 0 means unlimited
	TTL  float64 `json:"ttl"`  // seconds; 0 means no expiry

	Pool   string            `json:"pool,omitempty"`   // of the joining nodes [default]
	Labels map[string]string `json:"labels,omitempty"` // trusted labels

	// RemoveAfter makes the nodes temporary: each is removed after it has been unresponsive for this many seconds.
	RemoveAfter float64 `json:"remove_after,omitempty"`
}

// TokenView describes a join token to an operator. The secret token itself is returned only when it is created.
type TokenView struct {
	ID      string    `json:"id"`
	Role    string    `json:"role"`
	Uses    *uint32   `json:"uses,omitempty"` // remaining uses; nil means unlimited
	Expires time.Time `json:"expires,omitzero"`
	Created time.Time `json:"created,omitzero"`
	Token   string    `json:"token,omitempty"`
	Issuer  string    `json:"issuer,omitempty"` // in lists; empty if the token has no record of its issuer

	Pool   string            `json:"pool,omitempty"`   // empty for the default pool
	Labels map[string]string `json:"labels,omitempty"` // trusted labels

	RemoveAfter float64 `json:"remove_after,omitempty"` // see TokenRequest
	Replaces    string  `json:"replaces,omitempty"`     // name of the member that the joining node replaces

	// Unreachable means that no member is known at any of the token's addresses. Only a node that finds the cluster by
	// multicast DNS can still join with it.
	Unreachable bool `json:"unreachable,omitempty"`
}
