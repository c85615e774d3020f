package storage

import (
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// A restored or rewound state can lack a group volume that a node has. Such a directory becomes the live copy as soon as
// its node lists it. Until all nodes have, nothing may conclude that the volume is new, or that only backups are left.

// awaitsNodes reports whether a node that has not reported yet may have data of the volume that the state lacks.
func (vol *Volume) awaitsNodes() bool {
	return vol.awaitsRecoveryLists() || len(vol.policy.AwaitedNodes()) > 0
}

// mayBeUnrecorded reports whether such a node may have a directory that would become a live copy of a group volume.
func (vol *Volume) mayBeUnrecorded() bool {
	if vol.group == nil {
		return false
	}
	if !vol.hasCopyOnNode() {
		return vol.awaitsNodes()
	}
	lacksCopy := func(agent string) bool { return len(vol.live.OnAgent[agent]) == 0 && vol.agents.IsReachable(agent) }
	return vol.recovery != nil && vol.hasDataPerNode() && slices.ContainsFunc(vol.unlistedAgents(), lacksCopy)
}

// hasCopyOnNode reports whether a live or lost copy stands for more than backups.
func (vol *Volume) hasCopyOnNode() bool { return vol.live.Len() > len(vol.unrestoredCopies()) }

// checkRecorded rejects a request for a service or a group volume if it could omit or replace an unrecorded directory.
func (cat *Catalog) checkRecorded(id string) error {
	named := cat.volumes[id]
	if named == nil {
		return nil
	}
	affected := append(named.trackedVolumes(), named)
	for _, other := range cat.WriterVolumeIDs(id) {
		affected = append(affected, cat.volumes[other])
	}

	cat.agents.Refresh()
	for _, vol := range affected {
		if vol != nil && vol.hasWriter() && vol.mayBeUnrecorded() {
			return &definition.StateError{Message: fmt.Sprintf("not all nodes have reported whether they have the "+
				"volume %s: try again, or see `muster cluster recovery`", GroupVolumePath(vol.id))}
		}
	}
	return nil
}

// isUnrecordedData reports whether a directory without a record has data for which the volume has no live copy.
func (vol *Volume) isUnrecordedData(n *placement.Node, listed protection.ShelvedCopy) bool {
	if vol.recovery == nil || !vol.mayClaimCopy(n) {
		return false
	}
	if !vol.hasDataPerNode() { // a move may have shelved it, and the judge then looks for its successor
		isUsed := listed.Installed || listed.Generation > 0
		return isUsed && !vol.hasCopyOnNode() && !slices.ContainsFunc(vol.moves, isActive)
	}

	isRestoring := func(m *Move) bool { return m.Active() && (m.Agent == n.Agent || vol.liveAt(m.Index) == nil) }
	return listed.Installed && vol.liveOnNode(n) == nil && !slices.ContainsFunc(vol.moves, isRestoring)
}

// liveOnNode returns the live or lost copy on a node, or on an earlier one of its name. It returns nil if there is none.
func (vol *Volume) liveOnNode(n *placement.Node) *Copy {
	for _, c := range vol.liveCopies() {
		if c.Agent == n.Agent || (c.Host == n.Host && !c.isOnlyInBackups()) {
			return c
		}
	}
	return nil
}

// adoptUnrecordedData makes a directory a live copy, in place of the one that stands for its backups. It is unreported,
// so the judge can still prefer a newer one that another node lists later.
func (vol *Volume) adoptUnrecordedData(found *Copy) {
	index := vol.highestIndex(-1) + 1
	for _, c := range vol.unrestoredCopies() {
		isOfHost := !vol.group.PerNode || backups.SafeHost(c.Host) == backups.SafeHost(found.Host)
		if isOfHost && vol.activeMove(c.Index) == nil {
			index = c.Index
			vol.forget(c)
			break
		}
	}
	vol.switchTo(index, found, assumed)
}

// adoptUnnamedDirectories replaces a recovered record of a copy that was never created, if other nodes have directories
// with data. A task can write to a directory before the worker has given it an ID, so the judge never sees that one.
// Several such directories make the volume split.
func (vol *Volume) adoptUnnamedDirectories() {
	if vol.recovery == nil || len(vol.group.unnamed) == 0 || !vol.bindsUsers() {
		return
	}
	live := vol.onlyCopy()
	if !live.IsProvisional() || live.trust == confirmed || vol.activeMove(live.Index) != nil {
		return
	}
	_, exists := vol.group.listed[live.ID()]
	if exists || vol.group.unnamed[live.Agent] || !vol.hasListed(live.Agent) || vol.doubtAbout(live.Index) != "" {
		return
	}

	found := slices.DeleteFunc(slices.Sorted(maps.Keys(vol.group.unnamed)), func(agent string) bool {
		m, known := vol.agents.ByID[agent]
		return !known || m.Confined() // it could attract the volume's users
	})
	if len(found) == 0 {
		return
	}
	vol.forget(live)
	for _, agent := range found {
		vol.adoptExistingCopy(vol.agents.ByID[agent].Node)
	}
}
