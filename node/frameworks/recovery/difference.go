package recovery

import (
	"fmt"
	"slices"
	"time"
)

// Kinds of a Difference, in addition to those of a HeldOperation.
const (
	AwaitedNode    = "node"       // a node has not reported since the recovery
	UnknownService = "service"    // nodes have instances of a service without a definition
	Conflict       = "conflict"   // volumes may or may not be an instance's current ones
	MissingVolume  = "missing"    // an instance's volumes no longer exist
	OtherFramework = "framework"  // tasks belong to a framework that the recovered state lacks
	HeldRetention  = "retention"  // old backups are not deleted, because backup.keep may be outdated
	Completion     = "completion" // instances of a one-time service may have completed
	Superseded     = "superseded" // a service may have been replaced by another writer of its group volumes
	Adoption       = "adopted"    // instances are newer than the recovered state
	Orphan         = "orphan"     // volumes belong to no instance
	ImageConflict  = "digest"     // instances with volumes may have run a newer image than the stored one
	UnmatchedNode  = "constraint" // instances of a global service run on nodes that its constraints exclude
	StartedEmpty   = "empty"      // an instance has started empty after its volumes were lost
	LostImage      = "image"      // no node has a pushed image
)

// Difference is a disagreement between the stored state and the nodes, or an operation that waits for a confirmation.
type Difference struct {
	ID      string `json:"id"`
	Kind    string `json:"kind"`
	What    string `json:"what"`
	Remedy  string `json:"remedy,omitempty"`  // what to do, other than confirming or discarding
	Confirm string `json:"confirm,omitempty"` // the effect of confirming it; "" if that is not possible
	Discard string `json:"discard,omitempty"` // the effect of discarding it, which never deletes data

	// Service is set if that service may be running without its latest data.
	Service string `json:"serviceId,omitempty"`
	// Owner names the service or group volume whose data is in question, if any.
	Owner string `json:"-"`

	// These are set together with Confirm and Discard.
	OnConfirm func(now time.Time) error `json:"-"`
	OnDiscard func(now time.Time)       `json:"-"`
}

// NewDifference returns a Difference whose ID depends only on its kind and subject.
func NewDifference(kind, subject, format string, args ...any) Difference {
	return Difference{ID: DifferenceID(kind, subject), Kind: kind, What: fmt.Sprintf(format, args...)}
}

// OwnedBy sets the Owner of some differences, and returns them.
func OwnedBy(owner string, all ...Difference) []Difference {
	for n := range all {
		all[n].Owner = owner
	}
	return all
}

// Open reports whether something waits until the difference is resolved.
func (d Difference) Open() bool {
	return !slices.Contains([]string{Adoption, Orphan, StartedEmpty, LaterPushes, Rewind}, d.Kind)
}
