package protection

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
)

// Standby is the stored state of a standby copy. It follows a set of volumes and not an index, so that neither an empty
// replacement nor a restored backup can overwrite it.
type Standby struct {
	Copy    *instance.Instance `json:"copy"`              // its Index is that of the source
	Source  string             `json:"source"`            // the ID of the instance whose volumes it follows, if any
	Time    time.Time          `json:"time,omitzero"`     // when the last complete pass began
	Lineage string             `json:"lineage,omitempty"` // of that pass
	// Ended is when that pass was reported. The copy has the state of some moment between Time and Ended.
	Ended time.Time `json:"ended,omitzero"`
	// Untrimmed means that a move has reserved more than the volumes, which must be freed unless it switches.
	Untrimmed bool `json:"untrimmed,omitempty"`
	// Repaired is when a pass last found and repaired damage. A verification by a user resets it.
	Repaired time.Time `json:"repaired,omitzero"`
	// Undated means that a node has had this copy of a group volume without a record, and that Time is not its age.
	Undated bool `json:"undated,omitempty"`
	// Found means that no user has deleted such a copy, so it may have the newest data.
	Found bool `json:"found,omitempty"`
	// Undecided means that tasks have used a found copy since a recovered state was saved, so it may be the live one.
	Undecided bool `json:"undecided,omitempty"`

	Cramped   bool   `json:"-"` // the last attempt to grow its volumes has failed
	Following bool   `json:"-"` // it gets passes; see ChooseStandbys
	Error     string `json:"-"` // why the last pass failed

	Frozen    time.Duration  `json:"-"` // for how long the last pass froze the instance
	Condition Condition      `json:"-"`
	Spacing   Spacing        `json:"-"`
	Trim      placement.Trim `json:"-"` // while it is Untrimmed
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

// Complete reports whether the copy is known to have had a complete pass.
func (c *Standby) Complete() bool { return !c.Time.IsZero() }

// MissingSpace returns by how many MiB the copy's volumes are smaller than a definition declares.
func (c *Standby) MissingSpace(a *definition.App) (mib float64) {
	declared := placement.DeclaredVolumes(a)
	for _, v := range c.Copy.Volumes {
		mib += max(0, declared[v.Path].Size-v.Size)
	}
	return mib
}

// Fit tells how well a node suits a standby copy.
type Fit int

// The values of Fit, from worst to best.
const (
	Forbidden Fit = iota // the copy gets no more data
	Poor                 // the copy gets passes until it has been replaced
	Good
)

// Site describes the node of a standby copy.
type Site struct {
	Excluded bool // it has the source, or StandbyExclusion rejects it
	Draining bool
	Active   bool // it makes offers
	Apart    bool // the copies of the volumes with a common writer are on another node
}

// Fit returns how well a copy of a's volumes is placed. A copy that is too small grows where it is, if it can.
func (c *Standby) Fit(a *definition.App, site Site) Fit {
	switch {
	case site.Excluded:
		return Forbidden
	case site.Draining, site.Apart, c.MissingSpace(a) > 0 && (c.Cramped || !site.Active):
		return Poor
	}
	return Good
}

// ChooseStandbys returns which of one source's copies get passes, best first, and which can be deleted. A complete copy
// gets passes until its replacement is complete, and is deleted only when that has a newer state of the same data.
func ChooseStandbys(copies []*Standby, fit func(*Standby) Fit) (following, obsolete []*Standby) {
	allowed := slices.DeleteFunc(slices.Clone(copies), func(c *Standby) bool { return fit(c) == Forbidden })
	slices.SortStableFunc(allowed, func(a, b *Standby) int { return cmp.Or(cmp.Compare(fit(b), fit(a)), b.Time.Compare(a.Time)) })
	best := &Standby{}
	if len(allowed) > 0 {
		best, following = allowed[0], []*Standby{allowed[0]}
	}
	if at := slices.IndexFunc(allowed, (*Standby).Complete); at > 0 {
		following = append(following, allowed[at])
	}
	for _, c := range copies {
		if c != best && (!c.Complete() || !c.Following && best.supersedes(c)) {
			obsolete = append(obsolete, c)
		}
	}
	return following, obsolete
}

// supersedes reports whether a copy has all writes of another one. After overlapping passes, that is unknown.
func (c *Standby) supersedes(other *Standby) bool {
	return c.Lineage == other.Lineage && c.Time.After(other.Time) && !c.Time.Before(other.Ended)
}

// StandbyExclusion returns a function that tells why a node may not have standby copies of a service, or "". Unless the
// definition selects it, a confined node gets only the data that it could get by running the instance.
func StandbyExclusion(a *definition.App) func(*placement.Node) string {
	request, mayRun := &placement.Request{App: placement.StandbyCopy(a)}, placement.Matcher(a)
	return func(n *placement.Node) string {
		why := request.ExclusionReason(n)
		if why == "" && n.Confined() && !a.Standby.SelectsNodes() && (a.IsGlobal() || !mayRun(n)) {
			return "it is a worker that may not run this instance: select it with standby.pools or standby.constraints"
		}
		return why
	}
}

// Pass is a request for the worker to update a standby copy.
type Pass struct {
	Source, Copy placement.Reservation
	Last         time.Time // see Standby.Time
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
