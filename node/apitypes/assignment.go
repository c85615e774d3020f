package apitypes

import (
	"cmp"
	"maps"
	"slices"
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

// LabelChanges describes the changes of labels for the audit log.
func (c AssignmentChange) LabelChanges() (changes []string) {
	for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
		changes = append(changes, "label="+key+"="+c.Labels[key])
	}
	for _, key := range c.RemoveLabels {
		changes = append(changes, "remove-label="+key)
	}
	return changes
}
