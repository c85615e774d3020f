package inventory

import (
	"maps"
	"slices"

	"muster/isolate"
	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Inventory tracks an agent's resources and their use. Only the agent's event loop may use it.
type Inventory struct {
	Configured       resource.Set // configured resources
	Checkpointed     resource.Set // configured resources with all checkpointed operations applied
	Total            resource.Set // like Checkpointed, but with the pending operations applied too
	Revocable        resource.Set // revocable resources offered in addition to Total
	UnallocatedLimit resource.Set // how much of the unused part of Total the leader may also offer as revocable
	Contended        bool         // revocable tasks are slowing down other tasks

	used          resource.Set // resources used by tasks, executors and containers that cannot be destroyed
	revocableUsed resource.Set
	claims        map[*Claim]bool // the claims whose resources currently count as used
	leftovers     map[isolate.ID]Leftover
}

// New returns the inventory of an agent. own holds the configured resources, and settled holds the same resources with
// the checkpointed operations applied.
func New(own, settled resource.Set) *Inventory {
	return &Inventory{Configured: own, Checkpointed: settled, Total: settled, claims: make(map[*Claim]bool), leftovers: make(map[isolate.ID]Leftover)}
}

// Used returns the part of the total that is in use, without reservations.
func (i *Inventory) Used() resource.Set { return i.used }

// RevocableUsed returns the revocable resources that are in use.
func (i *Inventory) RevocableUsed() resource.Set { return i.revocableUsed }

// Acquire marks the resources of the given claims as used. Claims that are already taken are skipped. An empty claim,
// such as that of a command task's executor, is not stored, because nothing would ever release it.
func (i *Inventory) Acquire(claims ...*Claim) {
	for _, c := range claims {
		if c.taken {
			continue
		}
		c.taken = true
		if !c.All.Empty() {
			i.claims[c] = true
			i.used, i.revocableUsed = i.used.Add(c.Resources), i.revocableUsed.Add(c.Revocable)
		}
	}
}

// Release frees the resources of a claim, and reports whether the claim had been taken.
func (i *Inventory) Release(c *Claim) bool {
	if !c.taken {
		return false
	}
	c.taken = false
	delete(i.claims, c)
	i.used, i.revocableUsed = i.used.Sub(c.Resources), i.revocableUsed.Sub(c.Revocable)
	return true
}

// Has reports whether the agent's total resources include the given resources, with matching reservations and volumes.
// It does not consider whether they are in use.
func (i *Inventory) Has(s resource.Set) bool {
	s = s.Unallocate().NonRevocable()
	if !i.Total.Contains(s.NonShared()) {
		return false
	}
	for _, r := range s.Shared().Proto() {
		if one, err := resource.FromProto([]*mesos.Resource{r}); err != nil || !i.Total.Contains(one) {
			return false
		}
	}
	return true
}

// InUse reports whether a volume is used by any claim other than the given claims.
func (i *Inventory) InUse(v volume.Volume, except ...*Claim) bool {
	for c := range i.claims {
		if !slices.Contains(except, c) && slices.ContainsFunc(c.Volumes, func(w volume.Volume) bool { return w.Key == v.Key }) {
			return true
		}
	}
	return false
}

// Fits reports whether the claims of a task and its executor can be taken together now. Claims that are already taken
// are skipped. A volume must not be used by another claim unless it is shared.
func (i *Inventory) Fits(claims ...*Claim) bool {
	var needed resource.Set
	for _, c := range claims {
		if c.taken {
			continue
		}
		needed = needed.Add(c.Resources)
		if slices.ContainsFunc(c.Volumes, func(v volume.Volume) bool { return !v.Shared && i.InUse(v, claims...) }) {
			return false
		}
	}
	return flatten(i.Total).Sub(i.used).Contains(needed)
}

// WillFit reports whether the needed resources will be free once the tasks of removed frameworks have terminated. The
// resources of all other tasks count as used, including those of tasks that are waiting to start. If the new task
// displaces revocable ones, their GPUs count as free, because the leader evicts them.
func (i *Inventory) WillFit(needed resource.Set, waiting []*Claim, displaces bool) bool {
	used, seen := i.used, make(map[*Claim]bool)
	for c := range i.claims {
		if c.FrameworkRemoved {
			used = used.Sub(c.Resources)
		} else if displaces {
			used = used.Sub(c.lentGPUs)
		}
	}
	for _, c := range waiting {
		if !c.taken && !seen[c] {
			seen[c], used = true, used.Add(c.Resources)
		}
	}
	return flatten(i.Total).Sub(used).Contains(needed)
}

// HasRevocable reports whether the needed revocable resources are free. Revocable resources that removed frameworks
// still use count as free, so new tasks do not wait for them.
func (i *Inventory) HasRevocable(needed resource.Set) bool {
	if needed.Empty() {
		return true
	}
	used := i.revocableUsed
	for c := range i.claims {
		if c.FrameworkRemoved {
			used = used.Sub(c.Revocable)
		}
	}
	return i.Revocable.Sub(used).Contains(needed)
}

// FitsUnallocated is like HasRevocable for a task with protocol.UnallocatedLabel. Such a task may also use the
// resources that no non-revocable task uses.
func (i *Inventory) FitsUnallocated(needed resource.Set) bool {
	used := i.used.Add(i.revocableUsed)
	for c := range i.claims {
		if c.FrameworkRemoved {
			used = used.Sub(c.Resources).Sub(c.Revocable)
		}
	}
	return flatten(i.Total).Add(i.Revocable).Quantities().Sub(used.Quantities()).Contains(needed.Quantities())
}

// Unclaimed returns the resources, with their reservations, that neither a running nor a waiting task needs.
func (i *Inventory) Unclaimed(waiting []*Claim) resource.Set {
	free, claims := i.Offerable(), maps.Clone(i.claims)
	for _, c := range waiting {
		claims[c] = true
	}
	for c := range claims {
		free = free.Sub(exclusive(c.All))
	}
	return free
}
