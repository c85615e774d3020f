package storage

import (
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// A node can have copies of a group volume for which the leader has no record: in its trash, or because a restored
// snapshot predates them (copylists.go). They become retained copies.

// RecallCopy retains a copy of a tracked volume that is in the trash of a host, and has that node take it out. A
// request to create a copy that is Used does that. Of the ID's UUID, the trash knows only the start.
func (cat *Catalog) RecallCopy(now time.Time, id, host string, copyGeneration uint64) error {
	cat.scheduler.Settle(now)
	cat.agents.Refresh()
	vol, known := cat.standbyByID(id)
	agents := cat.agents.Named(host)
	switch _, holder := cat.mover.withSecondary(id); {
	case vol == nil || vol.group == nil:
		return invalid("/", "the volume of this copy is not in use: run `muster volume undelete NAME` instead")
	case copyGeneration > maxReportedGeneration:
		return invalid("/generation", "%d is not the generation of a copy", copyGeneration)
	case len(agents) != 1:
		return invalid("/host", "%q is not the host name of one node", host)
	case cat.releases.byID[id] != nil || cat.liveByID(id) != nil || (holder != nil && known == nil):
		return invalid("/", "%s is in use or is being deleted", id)
	}
	uuid, _ := strings.CutPrefix(id, placement.InstanceID(vol.id, ""))
	if !isUUID(uuid) {
		return invalid("/", "%q is not the ID of a copy", id)
	}
	if known == nil {
		index := 0
		if live := vol.liveCopies(); len(live) > 0 {
			index = live[0].Index
		}
		known = vol.copyWithUUID(now, index, cat.agents.ByID[agents[0]].Node, uuid)
		known.generation = copyGeneration
		known.passRecord = vol.undatedRecord()
		vol.enter(known, retained)
	}
	vol.requestCreation(known)
	vol.group.arrangements[id].Used = true
	cat.markChanged(vol.id)
	cat.scheduler.Tick(now)
	return nil
}

func isUUID(text string) bool {
	return len(text) == 36 && strings.Trim(text, "0123456789abcdef-") == ""
}

// confirmFoundCopy applies a node's report on a standby or retained copy. Nothing else vouches for a found one.
func (sb *standbys) confirmFoundCopy(vol *Volume, c *Copy, r protection.ArrangementReport) {
	switch {
	case r.Missing && vol.activeMove(c.Index) == nil && c.Undated:
		vol.observe(c, vanished)
	case r.Missing && vol.activeMove(c.Index) == nil:
		vol.observe(c, missing)
	case c.Undated && !r.Time.IsZero():
		c.Time = r.Time
		c.Lineage = r.Lineage
		c.Undated = false
		sb.storeCopy(c)
	}
}
