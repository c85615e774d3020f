package services

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/registry/gate"
)

// A node can have copies of a group volume for which the leader has no record: in its trash, or because a restored
// snapshot predates them. They become retained copies, which only a user can choose.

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

// AgentsToSearchForCopies returns the nodes that have not listed their copies of the tracked volumes to this leader.
func (s *Scheduler) AgentsToSearchForCopies() (nodes []placement.Node) {
	if len(s.volumeIndex.tracked) == 0 {
		return nil
	}
	s.resetLiveness()
	s.refreshAgents()
	for _, m := range s.agentTable.list() {
		if !s.volumeIndex.searched[m.Agent] && m.state != agentUnreachable && s.responds(m.Agent) &&
			s.policy.AgentSupports(m.Agent, gate.V6) {
			nodes = append(nodes, *m.Node)
		}
	}
	return nodes
}

// RetainFoundCopies records the unknown ones among the copies that an agent has listed.
func (s *Scheduler) RetainFoundCopies(now time.Time, agent string, listed []protection.ShelvedCopy) {
	s.settle(now)
	s.refreshAgents()
	m, known := s.agentTable.byID[agent]
	if !known {
		return
	}
	setKey(&s.volumeIndex.searched, agent, true)
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.tracked)) {
		sv := s.services[id]
		prefix := sv.copyPrefix()
		for _, c := range listed {
			if uuid, own := strings.CutPrefix(c.ID, prefix); own && isUUID(uuid) {
				s.retainFoundCopy(now, sv, m.Node, uuid, c)
			}
		}
	}
	s.Tick(now)
}

func (s *Scheduler) retainFoundCopy(
	now time.Time, sv *Service, n *placement.Node, uuid string, c protection.ShelvedCopy,
) {
	id, index, onNode := placement.InstanceID(sv.id, uuid), instance.NoIndex, 0
	for _, v := range sv.unusedCopies() {
		if v.Instance == id {
			return
		} else if v.Agent == n.Agent {
			onNode++
		}
	}
	// A confined node could invent copies, to attract the volume's users or to fill the replicated state.
	selected := placement.Matcher(sv.App)(n) || sv.wantsStandby() && sv.standbyExclusion()(n.Agent) == ""
	if s.instance(id) != nil || s.releases.byID[id] != nil ||
		n.Confined() && (!selected || onNode > len(sv.Instances)+maxRetainedGroupCopies) {
		return
	}
	if only := sv.onlyCopy(); only != nil {
		index = only.Index
	}
	found := &protection.Standby{
		Copy: sv.copyWithUUID(now, index, n, uuid), Time: cmp.Or(c.Time, now), Lineage: c.Lineage,
		Undated: c.Time.IsZero(), Found: true,
	}
	found.Copy.Generation = c.Generation
	s.standbys.add(sv, found)
	s.standbys.store(found)
}
