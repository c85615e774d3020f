package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/offers/tenant"
)

// findResizing lists the copies whose reservations must change: those that are too small, and those for which a move
// has reserved more than volumes.
func (sb *standbys) findResizing(sv *Service) {
	var found []*protection.Standby
	for _, id := range slices.Sorted(maps.Keys(sv.copies.byID)) {
		c := sv.copies.byID[id]
		if member, known := sb.agentTable.byID[c.Copy.Agent]; known && member.state == agentActive && sv.mustResize(c) {
			found = append(found, c)
		}
	}
	if len(found) > len(sv.copies.resizing) {
		sb.driver.Revive()
	}
	sv.copies.resizing = found
}

func (sv *Service) mustResize(c *protection.Standby) bool {
	if m := sv.activeMove(c.Copy.Index); m != nil && (m.Agent == c.Copy.Agent || m.Reads(c.Copy.ID())) {
		return false // the move may be using the reservation
	}
	return sv.copies.byID[c.Copy.ID()] == c && (c.Untrimmed || sv.mustGrow(c))
}

// markUntrimmed is for a recovered state, which lacks the moves that have reserved resources next to a copy since.
func (sb *standbys) markUntrimmed() {
	for _, id := range slices.Sorted(maps.Keys(sb.services)) {
		copies := sb.services[id].copies.byID
		for _, copyID := range slices.Sorted(maps.Keys(copies)) {
			if c := copies[copyID]; !isGroupVolume(id) {
				c.Untrimmed = true
				sb.store(c)
			}
		}
	}
}

func (sv *Service) mustGrow(c *protection.Standby) bool {
	return c.Following && sv.wantsStandby() && c.MissingSpace(sv.App) > 0
}

// resize takes one step for a copy if it is offered. The next offer shows the result.
func (sb *standbys) resize(sv *Service, c *protection.Standby, b *placement.Batch) {
	id, agent := c.Copy.ID(), c.Copy.Agent
	if !sv.mustResize(c) || !sb.recordSizes(sv, c, b.OfferedVolumes(id, agent)) {
		return
	}
	mayBeLive := sb.recoverer.recoveryHold(sv, c.Copy.Index) != ""
	if c.Untrimmed && !mayBeLive && b.TrimReservation(&c.Trim, id, agent) {
		c.Untrimmed = false
		sb.store(c)
	}
	if c.Cramped = false; !sv.mustGrow(c) {
		return
	}
	c.Cramped = !sb.chargeDisk(sv, c.MissingSpace(sv.App)) || !b.GrowVolumes(sv.App, id, agent).Resizing
	if !c.Cramped {
		sb.driver.Revive()
	}
}

// recordSizes stores the sizes of a copy's volumes, and reports whether all of them are offered.
func (sb *standbys) recordSizes(sv *Service, c *protection.Standby, offered []placement.Volume) bool {
	volumes := slices.Clone(c.Copy.Volumes)
	for n, v := range volumes {
		at := slices.IndexFunc(offered, func(o placement.Volume) bool { return o.ID == v.ID })
		if at < 0 {
			return false
		}
		volumes[n].Size = offered[at].Size
	}
	if !slices.Equal(volumes, c.Copy.Volumes) {
		c.Copy.Volumes, sv.copies.cost = volumes, nil
		sb.store(c)
		sb.policy.Ledger.Set(quotaAccount(sv.id), sv.countUsage())
	}
	return true
}

// chargeDisk pays for more disk space for standby copies, and reports whether the quota allows that.
func (sb *standbys) chargeDisk(sv *Service, mib float64) bool {
	if !sb.policy.HasQuota(sv.id) {
		return true
	}
	err := sb.policy.ChargeQuota(quotaAccount(sv.id), sv.App, tenant.NewAmounts(0, 0, mib, 0))
	if err != nil {
		sv.copies.waiting = err.Error()
	}
	return err == nil
}
