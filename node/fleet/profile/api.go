package profile

import (
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

// Paths of the HTTP API.
const (
	ReportPath   = "/muster/v1/settings"
	ProfilesPath = ReportPath + "/profiles"
	RolloutPath  = ReportPath + "/rollout"
)

// PolicyParameter is the query parameter of a change of profiles that holds a waves.Policy as JSON.
const PolicyParameter = "rollout"

// Patch is the body of a PATCH request for a profile. Omitted parts stay unchanged.
type Patch struct {
	Selector *selector.Selector `json:"selector,omitempty"` // required for a new profile
	Values   map[string]string  `json:"values,omitempty"`
	Unset    []string           `json:"unset,omitempty"` // keys
}

// Selection is the response to a change: the names of the nodes that it applies to.
type Selection struct {
	Nodes []string `json:"nodes"`
}

// Rollout is the progress of all nodes toward their stored settings.
type Rollout struct {
	Status waves.Status `json:"status"`
	Reason string       `json:"reason,omitempty"`
	waves.Pace
	Nodes []Progress `json:"nodes"` // without those that have never had stored settings
}

// Progress is one node's part of a Rollout.
type Progress struct {
	Node    string `json:"node"`
	Peer    string `json:"peer"`
	State   State  `json:"state"`
	Message string `json:"message,omitempty"`
}

// Report lists the settings of a running daemon that any source sets.
type Report struct {
	Node     string    `json:"node"`
	Settings []Setting `json:"settings"`

	// Devices reports for each query parameter "device" whether the node has it.
	Devices map[string]bool `json:"devices,omitempty"`
}

// Setting is a value with which a daemon runs.
type Setting struct {
	Key       string `json:"key"`
	Value     string `json:"value"`
	Source    string `json:"source"` // default, saved flag, profile NAME, file, environment or flag
	Locked    bool   `json:"locked,omitempty"`
	Overrides string `json:"overrides,omitempty"` // the name of a profile whose value the node does not use
	Ignored   string `json:"ignored,omitempty"`   // why the daemon ignores the stored value, or a part of it
}

// IsDecidedByNode reports whether a profile cannot change the setting.
func (s Setting) IsDecidedByNode() bool {
	return s.Locked || s.Source == "file" || s.Source == "environment" || s.Source == "flag"
}

// MarkIgnored records why the daemon ignores the stored value of a setting.
func MarkIgnored(settings []Setting, key string, cause error) {
	for i := range settings {
		if settings[i].Key == key {
			settings[i].Ignored = cause.Error()
		}
	}
}
