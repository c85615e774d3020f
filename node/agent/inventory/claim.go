package inventory

import (
	"fmt"

	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Claim describes the resources that a task or an executor needs. They count as used from Inventory.Acquire until
// Inventory.Release. The zero value claims nothing.
type Claim struct {
	Resources resource.Set    // resources that cannot be shared, with reservations removed and without volumes
	Revocable resource.Set    // revocable resources
	Volumes   []volume.Volume // persistent volumes
	All       resource.Set    // all resources as requested, with reservations and allocation info

	// FrameworkRemoved is true if the claim's framework was removed. The leader has then already offered these
	// resources to other frameworks.
	FrameworkRemoved bool

	lentGPUs resource.Set // revocable, but part of Resources, because two tasks cannot hold one GPU
	taken    bool
}

// NewClaim returns a claim for the given resources. work is the agent's work directory. kind is "task" or "executor",
// and is used in error messages.
func NewClaim(work, kind string, rs []*mesos.Resource) (*Claim, error) {
	all, err := resource.FromProto(rs)
	if err != nil {
		return &Claim{}, fmt.Errorf("%s has invalid resources: %w", kind, err)
	}
	volumes, err := volume.FromResources(work, rs)
	revocable := all.Revocable().Unallocate()
	c := &Claim{Revocable: revocable.Without("gpus"), Volumes: volumes, All: all}
	c.lentGPUs = resource.Of(revocable.Named("gpus").Quantities().Proto()...)
	c.Resources = flatten(all).Add(c.lentGPUs)
	return c, err
}

// Displaces reports whether the leader evicts revocable tasks for the claim's GPUs.
func (c *Claim) Displaces() bool { return c.lentGPUs.Empty() }

// Acquired reports whether the claim currently counts as used.
func (c *Claim) Acquired() bool { return c.taken }

// flatten returns the resources that only one claim can use at a time, with their reservations removed.
func flatten(s resource.Set) resource.Set { return exclusive(s).StripReservations() }

// exclusive returns the resources that only one claim can use at a time. It omits revocable resources, shared resources
// and persistent volumes.
func exclusive(s resource.Set) resource.Set {
	s = s.Unallocate().NonRevocable().NonShared()
	return s.Sub(s.PersistentVolumes())
}
