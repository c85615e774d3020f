package storage

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/generation"
)

// Each node lists its copies of group volumes once for each leader, with their generation and use. This file corrects
// the records from those lists.

// maxReportedGeneration keeps a node's claim far from an overflow.
const maxReportedGeneration = math.MaxUint32

// AgentsToSearchForCopies returns the nodes that have not listed their copies of group volumes to this leader.
func (cat *Catalog) AgentsToSearchForCopies() (nodes []placement.Node) {
	if len(cat.volumeIndex.tracked) == 0 {
		return nil
	}
	cat.agents.ResetLiveness()
	cat.agents.Refresh()
	for _, m := range cat.agents.List() {
		if !cat.hasListed(m.Agent) && cat.agents.IsReachable(m.Agent) {
			nodes = append(nodes, *m.Node)
		}
	}
	return nodes
}

// AwaitedCopyLists is AgentsToSearchForCopies during a recovery, or while a volume's node is unknown. At other times,
// only users' requests need the lists.
func (cat *Catalog) AwaitedCopyLists() []placement.Node {
	awaited := cat.recovery != nil
	for _, vol := range cat.volumeIndex.tracked {
		awaited = awaited || vol.wantsCopyLists()
	}
	if !awaited {
		return nil
	}
	return cat.AgentsToSearchForCopies()
}

// RequestCopyLists wakes the worker if AwaitedCopyLists has any.
func (cat *Catalog) RequestCopyLists() {
	if len(cat.AwaitedCopyLists()) > 0 {
		cat.wakeWorker()
	}
}

// FailCopyList records that an attempt to list an agent's copies has failed. A search for a new volume then stops
// waiting for it after copySearchTimeout.
func (cat *Catalog) FailCopyList(agent string) {
	if !cat.hasListed(agent) {
		setKey(&cat.volumeIndex.searched, agent, false)
	}
}

// RecordCopyList applies the list of an agent's copies.
func (cat *Catalog) RecordCopyList(now time.Time, agent string, listed []protection.ShelvedCopy) {
	cat.scheduler.Settle(now)
	cat.agents.Refresh()
	m, known := cat.agents.ByID[agent]
	if !known {
		return
	}

	// The copy that was in use last comes first, because it takes the place of a provisional record.
	listed = slices.SortedStableFunc(slices.Values(listed), func(a, b protection.ShelvedCopy) int {
		return cmp.Or(compareBool(b.Installed, a.Installed), cmp.Compare(b.Generation, a.Generation))
	})
	byPrefix := map[string][]protection.ShelvedCopy{}
	for _, c := range listed {
		prefix := c.ID[:strings.LastIndex(c.ID, "#")+1]
		byPrefix[prefix] = append(byPrefix[prefix], c)
	}

	setKey(&cat.volumeIndex.searched, agent, true)
	for _, id := range slices.Sorted(maps.Keys(cat.volumeIndex.tracked)) {
		vol := cat.volumes[id]
		prefix := copyPrefix(vol.group.Group, vol.group.Name)
		delete(vol.group.unnamed, agent)
		for _, c := range byPrefix[prefix] {
			if c.ID == prefix && isMountable(c) {
				setKey(&vol.group.unnamed, agent, true)
			}
			if uuid := c.ID[len(prefix):]; isUUID(uuid) && c.Generation <= maxReportedGeneration {
				vol.recordListedCopy(vol.copyWithUUID(now, instance.NoIndex, m.Node, uuid), c)
			}
		}
		if vol.wantsCopyLists() {
			for _, c := range byPrefix[prefix] {
				vol.recordFoundDirectory(m.Node, c)
			}
			cat.markChanged(id)
		}
	}
	cat.wakeWorker() // a search for backups may be waiting
	cat.scheduler.Tick(now)
}

// recordListedCopy applies one entry of a list. found is the record that the copy gets if it has none.
func (vol *Volume) recordListedCopy(found *Copy, listed protection.ShelvedCopy) {
	if known := vol.copies[found.id]; known != nil {
		isOwnNode := vol.currentAgent(known) == found.Agent || vol.heirOf(known) == found.Agent
		if isOwnNode || vol.areSamePeer(known.Agent, found.Agent) {
			vol.observeListed(known, listed)
		}
		return
	}

	node := vol.agents.ByID[found.Agent].Node
	if vol.isUnrecordedData(node, listed) {
		vol.adoptUnrecordedData(found)
		vol.observeListed(found, listed)
		return
	}

	live := vol.onlyCopy()
	if own := vol.live.OnAgent[found.Agent]; len(own) == 1 && listed.Installed {
		live = own[0]
	} else if live == nil && len(own) == 0 && listed.Installed {
		live = vol.liveOnNode(node) // the node has replaced another one since the state was saved
	}
	if live != nil {
		found.Index = live.Index
	}
	competes := vol.recovery != nil && live != nil && listed.Generation > 0 &&
		(vol.bindsUsers() || listed.Generation > generation.First || vol.hasTakenPlaceOf(live, node, listed))

	switch {
	case live != nil && live.Agent == found.Agent && vol.isPlaceholderFor(live, listed):
		vol.forget(live)
		vol.switchTo(live.Index, found, assumed)
		vol.observeListed(found, listed)
	case listed.Installed && live.IsProvisional() && live.Agent == found.Agent:
		return // the node is about to give it the ID of live
	case (competes || !listed.Installed) && vol.mayClaimCopy(node):
		found.generation = listed.Generation
		found.passRecord = &passRecord{
			Time: cmp.Or(listed.Time, vol.now), Lineage: listed.Lineage, Undated: listed.Time.IsZero(),
		}
		setKey(&vol.group.listed, found.id, listed)
		if competes {
			vol.observe(found, seenChanged)
		} else {
			vol.observe(found, seenIdle)
		}
	}
}

// hasTakenPlaceOf reports whether a node has installed another copy where a recovered record expects its own. A copy
// that has started anew, or was adopted under another ID, has the first generation like that of any other node.
func (vol *Volume) hasTakenPlaceOf(live *Copy, n *placement.Node, listed protection.ShelvedCopy) bool {
	return listed.Installed && live == vol.liveOnNode(n) && live.trust != confirmed && !live.IsProvisional()
}

// observeListed names what a node's list says about a recorded directory.
func (vol *Volume) observeListed(c *Copy, listed protection.ShelvedCopy) {
	setKey(&vol.group.listed, c.id, listed)
	vol.markChanged(vol.id)
	if !c.hasIndex() {
		vol.learnGeneration(c, listed.Generation)
		return
	}

	isShelved := !listed.Installed && listed.Generation >= c.Generation()
	isFenced := listed.Generation > c.Generation() && listed.Generation == generation.Fenced(listed.Generation)
	if c.trust != confirmed && (isShelved || isFenced) { // the arrangements check a confirmed copy
		vol.observe(c, seenChanged)
	} else {
		vol.retainFollowersIfSwitched(c, listed.Generation)
		vol.observe(c, seenIdle)
	}
}

// isPlaceholderFor reports whether a recovered record, which its node has never confirmed, stands for a copy that the
// node lists under another ID. A move may have shelved that copy since.
func (vol *Volume) isPlaceholderFor(live *Copy, c protection.ShelvedCopy) bool {
	_, exists := vol.group.listed[live.ID()]
	if exists || !live.IsProvisional() || live.trust == confirmed || vol.activeMove(live.Index) != nil {
		return false
	}
	return c.Installed || c.Generation > 0
}

// mayClaimCopy reports whether a node may have another copy. A confined one could invent copies, to attract the
// volume's users or to fill the replicated state.
func (vol *Volume) mayClaimCopy(n *placement.Node) bool {
	if !n.Confined() {
		return true
	}
	selected := placement.Matcher(vol.latest())(n) || (vol.wantsStandby() && vol.standbyExclusion()(n.Agent) == "")
	onNode := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool { return v.Agent != n.Agent })
	return selected && len(onNode) <= vol.live.Len()+maxRetainedGroupCopies
}

// learnGeneration corrects the record of a directory without an index, if tasks have used it since that was stored.
func (vol *Volume) learnGeneration(c *Copy, reported uint64) {
	if reported > maxReportedGeneration || reported <= c.Generation() || vol.isInTransfer(c) {
		return
	}
	if vol.recovery == nil && c.passRecord != nil && c.Source != "" && vol.hasDivergedCopy(c.Index) {
		return
	}
	if live := vol.onlyCopy(); live != nil && c.state == stateDeleting {
		c.Index = live.Index // a standby copy is deleted without its index, and the judge needs one
	}
	c.generation = reported
	c.passRecord = vol.undatedRecord()
	vol.observe(c, seenChanged)
	vol.storeCopy(c)
	vol.wakeWorker()
}
