package storage

import (
	"maps"
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// findResizing lists the copies whose reservations must change: those that are too small, and those for which a move
// has reserved more than volumes.
func (sb *standbys) findResizing(vol *Volume) {
	var found []*Copy
	for _, id := range slices.Sorted(maps.Keys(vol.passive)) {
		c := vol.passive[id]
		if m, known := sb.agents.ByID[c.Agent]; known && m.State == agents.Active && vol.mustResize(c) {
			found = append(found, c)
		}
	}
	if len(found) > len(vol.standby.resizing) {
		sb.driver.Revive()
	}
	vol.standby.resizing = found
}

func (vol *Volume) mustResize(c *Copy) bool {
	if m := vol.activeMove(c.Index); m != nil && (m.Agent == c.Agent || m.Reads(c.ID())) {
		return false // the move may be using the reservation
	}
	return vol.passive[c.ID()] == c && (c.Untrimmed || vol.mustGrow(c))
}

func (vol *Volume) mustGrow(c *Copy) bool {
	return c.Following && vol.wantsStandby() && c.MissingSpace(vol.latest()) > 0
}

// resize takes one step for a copy if it is offered. The next offer shows the result.
func (sb *standbys) resize(vol *Volume, c *Copy, b *placement.Batch) {
	id, agent := c.ID(), c.Agent
	if !vol.mustResize(c) || !sb.recordSizes(vol, c, b.OfferedVolumes(id, agent)) {
		return
	}
	mayBeLive := vol.doubtAbout(c.Index) != ""
	if c.Untrimmed && !mayBeLive && b.TrimReservation(&c.Trim, id, agent) {
		c.Untrimmed = false
		sb.storeCopy(c)
	}
	c.Cramped = false
	if !vol.mustGrow(c) {
		return
	}
	c.Cramped = !sb.chargeDisk(vol, c.MissingSpace(vol.latest())) || !b.GrowVolumes(vol.latest(), id, agent).Resizing
	if !c.Cramped {
		sb.driver.Revive()
	}
}

// recordSizes stores the sizes of a copy's volumes, and reports whether all of them are offered.
func (sb *standbys) recordSizes(vol *Volume, c *Copy, offered []placement.Volume) bool {
	volumes := slices.Clone(c.Volumes)
	for n, v := range volumes {
		at := slices.IndexFunc(offered, func(o placement.Volume) bool { return o.ID == v.ID })
		if at < 0 {
			return false
		}
		volumes[n].Size = offered[at].Size
	}
	if !slices.Equal(volumes, c.Volumes) {
		c.Volumes, vol.standby.cost = volumes, nil
		sb.storeCopy(c)
		vol.owner.UpdateNeeds()
	}
	return true
}

// chargeDisk pays for more disk space for standby copies, and reports whether the quota allows that.
func (sb *standbys) chargeDisk(vol *Volume, mib float64) bool {
	if !sb.policy.HasQuota(vol.id) {
		return true
	}
	err := sb.policy.ChargeQuota(vol.owner.QuotaAccount(), vol.latest(), tenant.NewAmounts(0, 0, mib, 0))
	if err != nil {
		vol.standby.waiting = err.Error()
	}
	return err == nil
}
