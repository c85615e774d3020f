package tenant

import (
	"fmt"
	"strings"
)

// Ungrouped stands for the work that belongs to no group, or that competes as the resource role that it names. It
// counts toward its role's share.
const Ungrouped = "/"

// ResidentRole is the default resource role of services with volumes, which cannot be reserved for *.
const ResidentRole = "services"

// IsDefaultRole reports whether work gets a resource role without naming one. Such work competes as its group.
func IsDefaultRole(role string) bool { return role == "*" || role == ResidentRole }

// OwnRole returns the resource role that a group's deployers may name: that of the top-level group.
func OwnRole(group string) string {
	topLevel, _, _ := strings.Cut(strings.TrimPrefix(group, "/"), "/")
	return topLevel
}

// ShareOf returns the group whose fair share a service, job or framework with the given path counts toward: the one
// with its settings, or else its tenant, or else its top-level group.
func (d Directory) ShareOf(member string) string {
	if s, found := d.Settings.Find(member); found {
		return s.ID
	}
	if owner := d.Owner(member); owner != "" {
		return owner
	}
	if top, _, nested := strings.Cut(strings.TrimPrefix(member, "/"), "/"); nested {
		return member[:1+len(top)]
	}
	return Ungrouped
}

// QueueOf returns the group as which work competes for offers in a resource role.
func (d Directory) QueueOf(member, role string) string {
	group := d.ShareOf(member)
	if IsDefaultRole(role) || role == OwnRole(group) {
		return group
	}
	return Ungrouped
}

// The range of a group's weight.
const minWeight, maxWeight = 0.001, 1e6

// ShareWeight returns the group's weight, which is 1 by default.
func (s Settings) ShareWeight() float64 {
	if s.Weight == nil {
		return 1
	}
	return *s.Weight
}

func (s Settings) validateWeight() error {
	if valid := s.ShareWeight() >= minWeight && s.ShareWeight() <= maxWeight; !valid {
		return fmt.Errorf("weight: got %v, expected a number from %v to %.0f", s.ShareWeight(), minWeight, maxWeight)
	}
	return nil
}

// Share is a group's part of the cluster. Its fractions are dominant shares: the largest fraction of any resource.
type Share struct {
	Used    float64 `json:"used"`
	Fair    float64 `json:"fair"` // what the group would get now if it had enough work
	Waiting *Wait   `json:"waiting,omitempty"`
}

// Wait summarizes the waiting tasks of a group. A framework's request counts as one task.
type Wait struct {
	Tasks     int                `json:"tasks"`
	Resources map[string]float64 `json:"resources"`
	ForQuota  int                `json:"forQuota,omitempty"`  // the tasks for which the group's quota is too small
	HeldNodes []string           `json:"heldNodes,omitempty"` // kept free for the next task
}
