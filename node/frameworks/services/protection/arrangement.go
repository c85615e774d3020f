package protection

import "muster/node/frameworks/placement"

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
}
