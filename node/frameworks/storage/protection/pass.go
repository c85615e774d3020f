package protection

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// Pass is a request for the worker to update a standby copy.
type Pass struct {
	Source, Copy placement.Reservation
	Last         time.Time // when the last complete pass began
	Interval     time.Duration
	Seeds        []placement.Reservation // for a first pass; see ChooseSeeds

	// Set has the passes of all volumes with a common writer, including this one, in an order that is the same for each.
	// They must run as one. It is nil if there are no others.
	Set []Pass
}

// Parts returns the passes that run as one.
func (p Pass) Parts() []Pass {
	if p.Set == nil {
		return []Pass{p}
	}
	return p.Set
}

// IsAligned reports whether the copies of all parts are from one instant.
func (p Pass) IsAligned() bool {
	return !slices.ContainsFunc(p.Set, func(other Pass) bool { return !other.Last.Equal(p.Last) })
}

// PassReport is the result of a Pass.
type PassReport struct {
	Copy       string // its instance ID
	Time       time.Time
	Lineage    string
	Error      string
	NotCreated bool // the copy's agent does not have its volumes
	Missing    bool // it no longer has them, although the source is available
	Diverged   bool // the copy has newer or other data than the source

	Frozen   time.Duration
	Verified time.Time // when all content of the copy was last checked; zero if never
	Repaired bool      // the copy was damaged before this pass
	Spacing  Spacing
	Deferred bool // the pass has not run, because of Spacing
}

// Condition is the result of the checks of a standby copy, which its node stores with it.
type Condition struct {
	Reported time.Time // when this leader learned it; zero if it has not
	Verified time.Time // see PassReport
	Damage   string    // the files that have failed a check since the last pass, or ""
}

// Spacing is the limit that a source puts on its passes, so that they rarely freeze the instance. See wire.Spacing.
type Spacing struct {
	Interval    time.Duration // the least time from the start of one pass to the next; 0 if there is no limit
	Frozen      time.Duration // the freeze from which that follows
	CannotClone bool          // large files were read during the freeze
}
