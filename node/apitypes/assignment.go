package apitypes

// AssignmentChange is the body of PATCH /muster/v1/members/{node}. Whatever it omits stays unchanged.
type AssignmentChange struct {
	Pool         string            `json:"pool,omitempty"`
	Labels       map[string]string `json:"labels,omitempty"`        // trusted labels to add or replace
	RemoveLabels []string          `json:"remove_labels,omitempty"` // keys
	Force        bool              `json:"force,omitempty"`         // accept a new key that workers report as an attribute
}
