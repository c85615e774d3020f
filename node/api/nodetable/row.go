package nodetable

import (
	"maps"
	"slices"
)

// Path is the table's route.
const Path = "/muster/v1/browse/node-table"

// Health summarizes the services on a node.
type Health string

// Values of Health.
const (
	Unhealthy  Health = "unhealthy"
	Unknown    Health = "unknown" // the node is offline, or there is no leader
	Starting   Health = "starting"
	Healthy    Health = "healthy"
	NoServices Health = "none"
)

var healths = []Health{Unhealthy, Unknown, Starting, Healthy, NoServices}

// Rank orders the values of Health, starting with the worst.
func (h Health) Rank() int { return slices.Index(healths, h) }

// Row is one node. An offline node has its last known values.
type Row struct {
	Peer       string   `json:"peer,omitempty"`
	Agent      string   `json:"agent,omitempty"`
	Name       string   `json:"name"`
	Role       string   `json:"role,omitempty"` // such as leader or voter
	State      string   `json:"state"`
	Site       string   `json:"site,omitempty"`
	SiteName   string   `json:"site_name,omitempty"`
	Pool       string   `json:"pool,omitempty"`
	Labels     []string `json:"labels,omitempty"`     // KEY=VALUE
	Attributes []string `json:"attributes,omitempty"` // KEY=VALUE; the node sets them itself, so no filter uses them

	OutOfService string `json:"out_of_service,omitempty"` // see OutOfService; State repeats it if the node is online

	Version     string `json:"version,omitempty"`
	OS          string `json:"os,omitempty"`
	Disk        Disk   `json:"disk,omitzero"`
	LastContact int64  `json:"last_contact,omitempty"` // in Unix seconds; only for an offline node

	Health    Health    `json:"health,omitempty"`
	Services  int       `json:"services,omitempty"`
	Unhealthy []Service `json:"unhealthy,omitempty"`
}

// Offline reports whether the node is unresponsive or unreachable.
func (r *Row) Offline() bool { return r.State == "silent" || r.State == "unreachable" }

// Disk is the usage of the file system that holds a node's data directory, in bytes.
type Disk struct {
	Used int64 `json:"used"`
	Size int64 `json:"size"` // 0 if unknown
}

// Percent returns the used share of the disk.
func (d Disk) Percent() float64 { return 100 * float64(d.Used) / float64(max(d.Size, 1)) }

// Service is the state of a service on one node. The last three fields are set if it is unhealthy.
type Service struct {
	ID        string `json:"service"`
	Health    Health `json:"-"`
	Reason    string `json:"reason"`
	Task      string `json:"task,omitempty"` // whose log explains the reason; it may have exited
	Framework string `json:"framework"`
}

// Notes are the fields of a response that describe the whole table.
type Notes struct {
	Healths   map[Health]int `json:"healths"`             // rows per health, ignoring the health filter
	Unmatched []string       `json:"unmatched,omitempty"` // requested names that are unknown, or lack the service
	Warning   string         `json:"warning,omitempty"`   // why columns are missing

	Values map[string][]string `json:"values,omitempty"` // the choices for each filter; requested with values=1
}

// Machine holds the facts that a node reports about itself.
type Machine struct {
	Version string `json:"version"`
	OS      string `json:"os"`
	Disk    Disk   `json:"disk"`
}

// Member is a node as the replicated state describes it.
type Member struct {
	Machine
	Pool    string
	Labels  map[string]string
	Matches func(Selector) bool // nil if the node is not a member

	OutOfService string // of its agent, even if that is not registered
}

// Selector has the fields of the selector that settings and upgrades use. Member.Matches applies that selector's rules.
type Selector struct {
	Nodes, Pools []string
	Labels       map[string]string
}

func (s Selector) isZero() bool { return len(s.Nodes)+len(s.Pools)+len(s.Labels) == 0 }

// Selects reports whether a node meets the conditions.
func (s Selector) Selects(m Member) bool { return s.isZero() || m.Matches != nil && m.Matches(s) }

// Facts holds the inputs of the table that the cluster view lacks. It is immutable.
type Facts struct {
	Members  map[string]Member    // by peer ID
	Services map[string][]Service // by agent ID, sorted by service ID
	Err      error                // why Services is missing
}

// SetMember fills in the stored facts. Labels that are not trusted become attributes.
func (r *Row) SetMember(m Member) {
	claimed := r.Labels
	r.Pool, r.OS, r.Disk, r.Labels = m.Pool, m.OS, m.Disk, nil
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		r.Labels = append(r.Labels, key+"="+m.Labels[key])
	}
	r.Attributes = slices.DeleteFunc(claimed, func(label string) bool { return slices.Contains(r.Labels, label) })
	if r.OutOfService == "" && (r.Offline() || r.State == "awaited") { // the view omits unregistered agents
		r.OutOfService = m.OutOfService
	}
	if r.Version == "" {
		r.Version = m.Version
	}
}

// SetServices summarizes the node's services for which include returns true.
func (r *Row) SetServices(all []Service, include func(Service) bool) {
	r.Health = NoServices
	for _, s := range all {
		if !include(s) {
			continue
		}
		if r.Services++; s.Health.Rank() < r.Health.Rank() {
			r.Health = s.Health
		}
		if s.Health == Unhealthy {
			r.Unhealthy = append(r.Unhealthy, s)
		}
	}
	if r.Offline() {
		r.Health = Unknown
	}
}
