package protection

import (
	"time"

	"muster/node/frameworks/placement"
)

// Arrangement is a request for the worker to put a copy of a group volume in its place.
type Arrangement struct {
	Copy   placement.Reservation
	Action Place
	Used   bool // for Adopt: the volume must already exist
}

// Place is what becomes of a copy. Package wire describes each.
type Place int

// The actions of an Arrangement.
const (
	Adopt Place = iota
	Install
	Create
	Shelve
	Discard
)

// Same reports whether two requests have the same effect.
func (a Arrangement) Same(b Arrangement) bool {
	return a.Action == b.Action && a.Used == b.Used && a.Copy.Instance == b.Copy.Instance &&
		a.Copy.Agent == b.Copy.Agent && a.Copy.Generation == b.Copy.Generation
}

// ArrangementReport is the result of an Arrangement.
type ArrangementReport struct {
	Arrangement
	Generation uint64 // of the copy; if it is higher than the request's, the node has changed nothing
	Error      string
	Missing    bool // the node does not have the copy
	Replaced   bool // a user has deleted it, or has put other data in its place
	Superseded bool // the node uses a copy with a higher generation
	InUse      bool // a task has the copy, or the one in its place
	Unreserved bool // the copy belongs to a claim, which has no reservation on the node

	// These describe the last pass of a copy that has been taken out of the trash, if no task has used it.
	Time    time.Time
	Lineage string
}

// ShelvedCopy is a copy of a group volume that a node has, and that no task can mount unless it is Installed.
type ShelvedCopy struct {
	ID         string // of the volume on the node
	Generation uint64
	Time       time.Time // of its last pass; zero if it has had none, or if a task has used it
	Lineage    string
	Installed  bool
	InUse      bool // a task has it
}
