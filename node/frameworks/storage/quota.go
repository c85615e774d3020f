package storage

import (
	"fmt"
	"slices"

	"muster/offers/tenant"
)

// costOfCopy returns nothing for a copy whose node has left the cluster, so that it does not block its replacement.
func (cat *core) costOfCopy(c *Copy) tenant.Amounts {
	agent := cat.currentAgent(c)
	if _, known := cat.agents.ByID[agent]; !known && len(cat.agents.ByID) > 0 {
		return tenant.Amounts{}
	}
	return c.diskCost()
}

// checkRetainedQuota returns an error if the quota has no space for another retained copy of an instance's volumes. The
// first copy is always allowed, so that a group at its quota can restore a backup.
func (vol *Volume) checkRetainedQuota(index int) error {
	if err := vol.checkRetainedCount(index); err != nil {
		return invalid("/service", "%v", err)
	}
	for _, m := range vol.moves {
		if m.Index != index || m.Secondary == nil {
			continue
		}
		if err := vol.policy.Ledger.Check(vol.policy.QuotasOf(vol.id), m.Secondary.diskCost()); err != nil {
			return invalid("/service", "%v: delete a retained copy that `muster volume show %s` lists", err, vol.id)
		}
	}
	return nil
}

// maxRetainedGroupCopies stands in for a disk quota, which cannot count the copies of a volume that has no size. A
// restore retains two: the live copy and its standby copy.
const maxRetainedGroupCopies = 3

// checkRetainedCount returns an error if a group's disk quota allows no further copy of a tracked volume.
func (vol *Volume) checkRetainedCount(index int) error {
	group, limited := vol.policy.QuotasOf(vol.id).Limiting("disk")
	if !limited || vol.group == nil {
		return nil
	}
	retained := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool {
		return v.State != Retained || v.CopyOf != index
	})
	if len(retained) < maxRetainedGroupCopies {
		return nil
	}
	return fmt.Errorf("group %s has a disk quota, so the volume gets no further copy while it has %d retained ones: "+
		"delete one that `muster volume show %s` lists", group.ID, len(retained), vol.id)
}

// ExceedsQuota reports whether only an admin may move an index, because its old copy would be one too many.
func (vol *Volume) ExceedsQuota(index int) bool { return vol.checkRetainedQuota(index) != nil }

// UnusedCost returns what the retained and standby copies count towards a quota.
func (vol *Volume) UnusedCost() (cost tenant.Amounts) {
	for _, m := range vol.moves {
		if m.Secondary != nil && !m.Active() {
			cost = cost.Add(vol.costOfCopy(m.Secondary))
		}
	}
	return cost.Add(vol.standbyCost())
}
