package services

import (
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A node can have copies of a group volume for which the leader has no record: in its trash, or because a restored
// snapshot predates them (copylists.go). They become retained copies.

// RecallCopy retains a copy of a tracked volume that is in the trash of a host, and has that node take it out. A
// request to create a copy that is Used does that. Of the ID's UUID, the trash knows only the start.
func (s *Scheduler) RecallCopy(now time.Time, id, host string, copyGeneration uint64) error {
	s.settle(now)
	s.refreshAgents()
	sv, known := s.standbyByID(id)
	agents := s.agentsNamed(host)
	switch _, holder := s.mover.withSecondary(id); {
	case sv == nil || sv.volume == nil || len(sv.Instances) == 0:
		return invalid("/", "the volume of this copy is not in use: run `muster volume undelete NAME` instead")
	case len(agents) != 1:
		return invalid("/host", "%q is not the host name of one node", host)
	case s.releases.byID[id] != nil || s.instance(id) != nil || holder != nil && known == nil:
		return invalid("/", "%s is in use or is being deleted", id)
	}
	uuid, _ := strings.CutPrefix(id, placement.InstanceID(sv.id, ""))
	if !isUUID(uuid) {
		return invalid("/", "%q is not the ID of a copy", id)
	}
	if known == nil {
		i := sv.copyWithUUID(now, sv.sortedInstances()[0].Index, s.agentTable.byID[agents[0]].Node, uuid)
		i.Generation = copyGeneration
		known = &protection.Standby{Copy: i, Time: now, Undated: true}
		s.standbys.add(sv, known)
		s.standbys.store(known)
	}
	sv.requestCreation(known.Copy)
	sv.volume.arrangements[id].Used, s.changed[sv.id] = true, true
	s.Tick(now)
	return nil
}

func isUUID(text string) bool {
	return len(text) == 36 && strings.Trim(text, "0123456789abcdef-") == ""
}

// confirmFoundCopy applies a node's report on a standby or retained copy. Nothing else vouches for a found one.
func (sb *standbys) confirmFoundCopy(sv *Service, c *protection.Standby, r protection.ArrangementReport) {
	switch {
	case r.Missing && (c.Undated || c.Found) && sv.activeMove(c.Copy.Index) == nil:
		sb.forget(sv, c)
	case c.Undated && !r.Time.IsZero():
		c.Time, c.Lineage, c.Undated = r.Time, r.Lineage, false
		sb.store(c)
	}
}
