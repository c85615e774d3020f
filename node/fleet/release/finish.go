package release

// FinishPath is the route that finishes the cluster's upgrade.
const FinishPath = Path + "/finish"

// FinishRequest ends the period in which an upgrade can be rolled back.
type FinishRequest struct {
	AdoptDefaults bool `json:"adopt_defaults,omitempty"`
}

// FinishPlan describes the effects of a FinishRequest. Releases are named as in 1.2.0.
type FinishPlan struct {
	Release string `json:"release"` // of the leader
	// Changes is false if the request has no effect, because an earlier one had the same.
	Changes bool `json:"changes"`

	RaisesFormat bool     `json:"raises_format"` // earlier releases can read the cluster's data only until then
	Features     []string `json:"features"`      // those that become available
	OlderNodes   []string `json:"older_nodes"`   // names of the nodes that keep working, but can no longer vote

	// DefaultsOf is the release whose defaults the cluster has before the request.
	DefaultsOf    string    `json:"defaults_of"`
	Defaults      []Default `json:"defaults"` // those that it lacks, whether or not the request adopts them
	RestartsNodes bool      `json:"restarts_nodes"`
}

// Default is a behavior that a cluster can adopt.
type Default struct {
	Summary  string            `json:"summary"`
	Settings map[string]string `json:"settings,omitempty"` // they apply to the nodes that have no value of their own
	Affected []string          `json:"affected,omitempty"` // existing objects that need an admin's attention
}
