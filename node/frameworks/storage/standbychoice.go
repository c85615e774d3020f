package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// passRecord is what the catalog knows about the passes of a copy. A standby copy follows another copy and not an index,
// so that neither an empty replacement nor a restored backup can overwrite it.
type passRecord struct {
	Source  string    `json:"source"`            // the ID of the copy that it follows, if any
	Time    time.Time `json:"time,omitzero"`     // when the last complete pass began
	Lineage string    `json:"lineage,omitempty"` // of that pass

	// Ended is when that pass was reported. The copy has the state of some moment between Time and Ended.
	Ended time.Time `json:"ended,omitzero"`

	// Untrimmed means that a move has reserved more than the volumes, which must be freed unless it switches.
	Untrimmed bool `json:"untrimmed,omitempty"`

	// Repaired is when a pass last found and repaired damage. A verification by a user resets it.
	Repaired time.Time `json:"repaired,omitzero"`

	// Undated means that a node has had this directory without a record, and that Time is not its age.
	Undated bool `json:"undated,omitempty"`

	Cramped   bool   `json:"-"` // the last attempt to grow its volumes has failed
	Following bool   `json:"-"` // it gets passes; see chooseStandbys
	Error     string `json:"-"` // why the last pass failed

	// PassesStopped is since when this leader has found the copy replaceable, and has given it no passes. Until then, it
	// may have had a pass that was never reported.
	PassesStopped time.Time `json:"-"`

	Frozen    time.Duration        `json:"-"` // for how long the last pass froze the instance
	Condition protection.Condition `json:"-"`
	Spacing   protection.Spacing   `json:"-"`
	Trim      placement.Trim       `json:"-"` // while it is Untrimmed
}

func (cat *core) undatedRecord() *passRecord { return &passRecord{Time: cat.now, Undated: true} }

// Complete reports whether the copy is known to have had a complete pass.
func (c *Copy) Complete() bool { return c.passRecord != nil && !c.Time.IsZero() }

// MissingSpace returns by how many MiB the copy's volumes are smaller than a definition declares.
func (c *Copy) MissingSpace(a *definition.App) (mib float64) {
	declared := placement.DeclaredVolumes(a)
	for _, v := range c.Volumes {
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
func (c *Copy) Fit(a *definition.App, site Site) Fit {
	switch {
	case site.Excluded:
		return Forbidden
	case site.Draining, site.Apart, c.MissingSpace(a) > 0 && (c.Cramped || !site.Active):
		return Poor
	}
	return Good
}

// chooseStandbys returns which of one source's copies get passes, best first, and which can be deleted. A complete copy
// gets passes until its replacement is complete, and is deleted only when that has a newer state of the same data.
func chooseStandbys(copies []*Copy, fit func(*Copy) Fit) (following, obsolete []*Copy) {
	allowed := slices.DeleteFunc(slices.Clone(copies), func(c *Copy) bool { return fit(c) == Forbidden })
	slices.SortStableFunc(allowed, func(a,
		b *Copy) int {
		return cmp.Or(cmp.Compare(fit(b), fit(a)), b.Time.Compare(a.Time))
	})
	best := &Copy{passRecord: &passRecord{}}
	if len(allowed) > 0 {
		best, following = allowed[0], []*Copy{allowed[0]}
	}
	if at := slices.IndexFunc(allowed, (*Copy).Complete); at > 0 {
		following = append(following, allowed[at])
	}
	for _, c := range copies {
		if c != best && (!c.Complete() || best.supersedes(c)) {
			obsolete = append(obsolete, c)
		}
	}
	return following, obsolete
}

// supersedes reports whether a copy has all writes of another one. After overlapping passes, that is unknown.
func (c *Copy) supersedes(other *Copy) bool {
	if other.PassesStopped.IsZero() || c.Time.Before(other.PassesStopped) {
		return false
	}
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
