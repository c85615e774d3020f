package services

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/extension/generation"
)

// Each node lists its copies of group volumes once for each leader, with their generation and use. This file corrects
// the records from those lists.

// maxReportedGeneration keeps a node's claim far from an overflow.
const maxReportedGeneration = math.MaxUint32

// AgentsToSearchForCopies returns the nodes that have not listed their copies of group volumes to this leader.
func (s *Scheduler) AgentsToSearchForCopies() (nodes []placement.Node) {
	if len(s.volumeIndex.tracked) == 0 {
		return nil
	}
	s.resetLiveness()
	s.refreshAgents()
	for _, m := range s.agentTable.list() {
		if !s.hasListed(m.Agent) && s.isReachable(m.Agent) {
			nodes = append(nodes, *m.Node)
		}
	}
	return nodes
}

// AwaitedCopyLists is AgentsToSearchForCopies during a recovery, or while a volume's node is unknown. At other times,
// only users' requests need the lists.
func (s *Scheduler) AwaitedCopyLists() []placement.Node {
	awaited := s.recoverer.current != nil
	for _, sv := range s.volumeIndex.tracked {
		awaited = awaited || sv.wantsCopyLists()
	}
	if !awaited {
		return nil
	}
	return s.AgentsToSearchForCopies()
}

func (s *Scheduler) requestCopyLists() {
	if len(s.AwaitedCopyLists()) > 0 {
		s.emit(Event{VolumeWork: true})
	}
}

// RecordCopyList applies the list of an agent's copies.
func (s *Scheduler) RecordCopyList(now time.Time, agent string, listed []protection.ShelvedCopy) {
	s.settle(now)
	s.refreshAgents()
	m, known := s.agentTable.byID[agent]
	if !known {
		return
	}

	// The copy that was in use last comes first, because it takes the place of a provisional record.
	listed = slices.SortedStableFunc(slices.Values(listed), func(a, b protection.ShelvedCopy) int {
		return cmp.Or(compareBool(b.Installed, a.Installed), cmp.Compare(b.Generation, a.Generation))
	})
	setKey(&s.volumeIndex.searched, agent, true)
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.tracked)) {
		sv := s.services[id]
		if sv.wantsCopyLists() {
			for _, c := range listed {
				sv.recordFoundDirectory(m.Node, c)
			}
			s.changed[id] = true
		}
		prefix := copyPrefix(sv.volume.Group, sv.volume.Name)
		for _, c := range listed {
			if uuid, own := strings.CutPrefix(c.ID, prefix); own && isUUID(uuid) && c.Generation <= maxReportedGeneration {
				s.recordListedCopy(now, sv, sv.copyWithUUID(now, instance.NoIndex, m.Node, uuid), c)
			}
		}
	}
	s.Tick(now)
}

// recordListedCopy applies one entry of a list. found is the record that the copy gets if it has none.
func (s *Scheduler) recordListedCopy(now time.Time, sv *Service, found *Instance, c protection.ShelvedCopy) {
	id := found.ID()
	if s.releases.byID[id] != nil {
		return
	}
	if known, err := s.findCopy(id, nil); err == nil {
		if s.currentAgent(known.record) == found.Agent || s.heirOf(known.record) == found.Agent {
			setKey(&sv.volume.listed, id, c)
			s.learnGeneration(now, sv, id, c.Generation)
		}
		return
	}

	live := sv.onlyCopy()
	if own := sv.placed.onAgent[found.Agent]; len(own) == 1 && c.Installed {
		live = own[0]
	}
	if live != nil {
		found.Index = live.Index
	}
	competes := s.recoverer.current != nil && live != nil && c.Generation > 0 &&
		(sv.bindsUsers() || c.Generation > generation.First)
	switch {
	case live != nil && live.Agent == found.Agent && s.isPlaceholderFor(sv, live, c):
		found.Staged = live.Staged
		sv.deleteInstance(live)
		sv.index(found)
		s.storeInstance(found)
		setKey(&sv.volume.listed, id, c)
	case c.Installed && live != nil && live.Provisional && live.Agent == found.Agent:
		return // the node is about to give it the ID of live
	case (competes || !c.Installed) && sv.mayClaimCopy(s.agentTable.byID[found.Agent].Node):
		found.Generation = c.Generation
		record := &protection.Standby{
			Copy: found, Time: cmp.Or(c.Time, now), Lineage: c.Lineage, Undated: c.Time.IsZero(), Found: true,
			Undecided: competes,
		}
		s.standbys.add(sv, record)
		s.standbys.store(record)
		setKey(&sv.volume.listed, id, c)
	}
}

// isPlaceholderFor reports whether a recovered record, which its node has never confirmed, stands for a copy that the
// node lists under another ID. A move may have shelved that copy since.
func (s *Scheduler) isPlaceholderFor(sv *Service, live *Instance, c protection.ShelvedCopy) bool {
	_, exists := sv.volume.listed[live.ID()]
	if exists || !live.Provisional || s.recoverer.isAccepted(live) || sv.activeMove(live.Index) != nil {
		return false
	}
	return c.Installed || c.Generation > 0
}

// mayClaimCopy reports whether a node may have another copy. A confined one could invent copies, to attract the
// volume's users or to fill the replicated state.
func (sv *Service) mayClaimCopy(n *placement.Node) bool {
	if !n.Confined() {
		return true
	}
	selected := placement.Matcher(sv.App)(n) || (sv.wantsStandby() && sv.standbyExclusion()(n.Agent) == "")
	onNode := slices.DeleteFunc(sv.unusedCopies(), func(v VolumeSet) bool { return v.Agent != n.Agent })
	return selected && len(onNode) <= len(sv.Instances)+maxRetainedGroupCopies
}

// learnGeneration corrects the record of a standby or retained copy that tasks have used since it was stored. The copy
// can become the live one only during a recovery, because a worker could otherwise attract the volume's users.
func (s *Scheduler) learnGeneration(now time.Time, sv *Service, id string, reported uint64) {
	if reported > maxReportedGeneration {
		return
	}
	recovering := s.recoverer.current != nil
	s.changed[sv.id] = true

	c := sv.copies.byID[id]
	if _, m := s.mover.withSecondary(id); m != nil {
		if m.Active() || reported <= m.Secondary.ExpectedGeneration() {
			return
		}
		c = &protection.Standby{Copy: m.Secondary}
		m.Secondary = nil // confirming the move must not delete the newer data
		s.mover.store(m)
	}
	if c == nil || reported <= c.Copy.ExpectedGeneration() {
		return
	}
	if !recovering && c.Source != "" && sv.hasDivergedCopy(c.Copy.Index) {
		return
	}

	c.Copy.Generation = reported
	*c = protection.Standby{Copy: c.Copy, Time: now, Undated: true, Found: true, Undecided: recovering}
	s.standbys.add(sv, c)
	s.standbys.store(c)
	s.emit(Event{VolumeWork: true})
}
