package apitypes

import (
	"cmp"
	"maps"
)

// AssignmentChange is the body of PATCH /muster/v1/members/{node}. Whatever it omits stays unchanged.
type AssignmentChange struct {
	Pool         string            `json:"pool,omitempty"`
	Labels       map[string]string `json:"labels,omitempty"`        // trusted labels to add or replace
	RemoveLabels []string          `json:"remove_labels,omitempty"` // keys
	Force        bool              `json:"force,omitempty"`         // accept a new key that workers report as an attribute
}

// Apply returns a member's pool and labels after the change. It does not modify labels.
func (c AssignmentChange) Apply(pool string, labels map[string]string) (string, map[string]string) {
	next := map[string]string{}
	maps.Copy(next, labels)
	for _, key := range c.RemoveLabels {
		delete(next, key)
	}
	maps.Copy(next, c.Labels)
	return cmp.Or(c.Pool, pool), next
}
