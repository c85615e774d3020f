package recovery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// State is the stored state of a disaster recovery.
type State struct {
	Time       time.Time       `json:"time"`
	Version    string          `json:"version"`   // the latest version in the recovered state
	Framework  string          `json:"framework"` // the framework ID in the recovered state
	Discovered bool            `json:"discovered,omitempty"`
	Held       []HeldOperation `json:"held,omitempty"`
	// OtherFrameworks have tasks of services, which this scheduler can neither adopt nor stop.
	OtherFrameworks []string `json:"otherFrameworks,omitempty"`
	// RetentionHeld lists the services whose old backups are not deleted. Their backup.keep may have been raised since.
	RetentionHeld []string `json:"retentionHeld,omitempty"`
	// Unfinished holds the indexes of each one-time service that may have completed since.
	Unfinished map[string][]int `json:"unfinished,omitempty"`
	// Readmitted lists the peer IDs that were added to Awaited later, so that a user's discard lasts.
	Readmitted []string `json:"readmitted,omitempty"`
	// Superseded holds the services that wait because another one may have replaced them.
	Superseded map[string]Successor `json:"superseded,omitempty"`

	Awaited   map[string]*Node                `json:"-"` // by peer ID
	Surveyed  map[string]bool                 `json:"-"` // by peer ID
	Sightings map[string]map[string]*Sighting `json:"-"` // by service and instance ID

	PrunedLayers map[string]bool `json:"-"` // IDs of the writable layers whose records were deleted in this term
	Running      map[string]bool `json:"-"` // IDs of the recorded tasks that nodes have reported in this term
	OtherWriters []OtherWriter   `json:"-"` // as nodes have reported them in this term
}

// An OtherWriter is a running task of one of OtherFrameworks that writes to volumes.
type OtherWriter struct {
	Framework    string
	Service      string
	Agent        string
	Host         string
	GroupVolumes []string // names in the service's group
}

// Node is the stored record of a node that has reported its inventory, or is expected to.
type Node struct {
	Host     string `json:"host,omitempty"`
	Agent    string `json:"agent,omitempty"`
	Reported bool   `json:"reported,omitempty"`
}

// Successor is a service that the recovered state does not run, but that was found writing to a group volume.
type Successor struct {
	Service string `json:"service"`
	Host    string `json:"host"`
}

// New returns an empty State.
func New() *State {
	return &State{
		Awaited: map[string]*Node{}, Surveyed: map[string]bool{}, Sightings: map[string]map[string]*Sighting{},
		Unfinished: map[string][]int{}, PrunedLayers: map[string]bool{}, Running: map[string]bool{},
	}
}

// Incomplete reports whether a node that has not reported yet may have newer instances.
func (r *State) Incomplete() bool { return !r.Discovered || len(r.Awaited) > 0 }

// SuccessorOf returns the service that may have replaced another one. r may be nil.
func (r *State) SuccessorOf(service string) (next Successor, found bool) {
	if r != nil {
		next, found = r.Superseded[service]
	}
	return next, found
}

// SightingOf returns nil if there is none, or if r is nil.
func (r *State) SightingOf(id string) *Sighting {
	if r == nil {
		return nil
	}
	return r.Sightings[placement.ServiceOf(id)][id]
}

// SightingsOf returns a service's sightings with a verdict. Those that are most likely to be current come first.
func (r *State) SightingsOf(service string, v Verdict) (out []*Sighting) {
	for f := range maps.Values(r.Sightings[service]) {
		if f.Verdict == v {
			out = append(out, f)
		}
	}
	rank := map[bool]int{true: 0, false: 1}
	slices.SortFunc(out, func(a, b *Sighting) int {
		return cmp.Or(rank[a.InUse]-rank[b.InUse], cmp.Compare(b.Generation, a.Generation), cmp.Compare(a.Task, b.Task))
	})
	return out
}

// RunsAdopted reports whether an instance still runs the task that its node has reported after a recovery.
func (r *State) RunsAdopted(i *instance.Instance) bool {
	f := r.SightingOf(i.ID())
	return f != nil && f.Adopted && f.Task == i.Task && !i.Dormant && !i.CutOff()
}
