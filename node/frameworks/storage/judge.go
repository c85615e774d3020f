package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/volumes/backups"
	"muster/offers/extension/generation"
)

// A restored snapshot can be older than the disks. The nodes' reports then put copies in dispute (table.go). This file
// settles the disputes that the evidence decides, and copyconflicts.go asks a user about the others.

// evidence is what a copy's node has reported.
type evidence struct {
	index              int    // the index whose data it has, or instance.NoIndex
	generation         uint64 // the best known one
	reportedGeneration uint64 // 0 if the node has reported no reservation
	history            string // the origin of its lineage; "" if it has none yet
	lineage            string // of a listed directory

	inUse    bool // a task had it when the node reported
	running  bool // that task may still run
	labeled  bool // that task has named the index
	left     bool // its users have switched to another copy, which has fenced or shelved it
	unused   bool // no task has ever had it
	confined bool // its node can prove a running task, but not a generation

	installed bool // its node has not shelved the directory
}

// endsOtherBranchThan reports whether a directory may have the last writes of a branch that another one is not known to
// be on. A restore begins a branch, and a leader shelves the directory that it replaces.
func (e evidence) endsOtherBranchThan(other evidence) bool {
	return e.installed && e.lineage != "" && e.lineage != other.lineage
}

// evidenceFor combines a copy's record with the sighting of its reservation, or with the listing of its directory.
func (vol *Volume) evidenceFor(c *Copy) evidence {
	e := evidence{index: c.Index, generation: c.Generation()}
	if vol.group != nil {
		listed := vol.group.listed[c.id]
		m, known := vol.agents.ByID[c.Agent]
		e.generation = max(e.generation, listed.Generation)
		e.lineage = listed.Lineage
		e.installed = listed.Installed
		e.history = backups.LineageOrigin(listed.Lineage)
		e.confined = known && m.Confined()
		e.inUse = listed.InUse && known && (!e.confined || vol.hasUsersOn(c.Agent))
		e.running = e.inUse
		e.left = !listed.Installed || !known || generation.Resumed(e.generation) != e.generation
	} else if f := vol.recovery.SightingOf(c.id); f != nil && f.Verdict != recovery.Unreported {
		e = evidenceOfSighting(f)
		e.confined = vol.policy.IsConfined(f.Peer)
	} else if f != nil {
		e.history = f.History
	}
	return e
}

func evidenceOfSighting(f *recovery.Sighting) evidence {
	g := max(f.Generation, generation.First)
	return evidence{
		index: f.Index, generation: g, reportedGeneration: f.Generation, history: f.History, inUse: f.InUse,
		running: !f.Dormant, labeled: f.InUse, left: generation.Resumed(g) != g, unused: f.Unused,
	}
}

// areRelated reports whether two copies have the same history. A directory without a history counts as related, because
// its name already ties it to the volume's index.
func (vol *Volume) areRelated(a, b evidence) bool {
	if a.history == "" || b.history == "" {
		return vol.isDirectory
	}
	return a.history == b.history
}

// ruling is the judge's decision about a disputed copy.
type ruling int

const (
	askUser ruling = iota // or wait for more reports
	adopt                 // it is provably the current data of an index
	dismiss               // it is provably not, and stays on its node
)

// SettleDisputes adopts or dismisses the disputed copies, as far as the evidence allows.
func (vol *Volume) SettleDisputes(now time.Time) {
	if vol.recovery == nil && !vol.isDirectory {
		return
	}
	vol.dropMissingSpares()
	for _, c := range vol.disputedCopies() {
		if vol.copies[c.id] != c || c.trust != disputed { // an earlier ruling has changed it
			continue
		}
		switch r, index := vol.judge(c); r {
		case adopt:
			vol.adoptCopy(now, c, index)
		case dismiss:
			vol.dismiss(c)
		}
	}
}

// disputedCopies returns them with the most likely to be current first.
func (vol *Volume) disputedCopies() []*Copy {
	all := vol.copiesWhere(func(c *Copy) bool { return c.trust == disputed })
	slices.SortStableFunc(all, func(a, b *Copy) int {
		x, y := vol.evidenceFor(a), vol.evidenceFor(b)
		return cmp.Or(compareBool(y.inUse, x.inUse), cmp.Compare(y.generation, x.generation))
	})
	return all
}

// judge decides about a disputed copy. The index applies to adopt.
func (vol *Volume) judge(c *Copy) (_ ruling, index int) {
	e := vol.evidenceFor(c)
	if vol.isDirectory && !c.hasIndex() && (vol.recovery == nil || vol.liveAt(c.Index) == nil) {
		return dismiss, e.index // it competes with nothing
	}
	if vol.isDirectory && !vol.hasListed(c.Agent) {
		return askUser, e.index // this leader has no evidence yet
	}

	relatives := vol.liveRelatives(c, e)
	if e.index == instance.NoIndex && len(relatives) == 1 && vol.onlyMovedSince(relatives[0], e) {
		e.index = relatives[0].Index
	}
	switch {
	case e.index != instance.NoIndex && vol.activeMove(e.index) != nil:
		return askUser, e.index
	case !c.hasIndex() && vol.isExplained(e, relatives):
		return dismiss, e.index
	case vol.isCurrent(c, e) && !vol.wouldMixInstants(c, e):
		return adopt, e.index
	}
	return askUser, e.index
}

// liveRelatives returns the other live copies with the history of a copy.
func (vol *Volume) liveRelatives(c *Copy, e evidence) []*Copy {
	return slices.DeleteFunc(vol.liveCopies(), func(live *Copy) bool {
		isElsewhere := vol.isDirectory && live.Index != e.index // the copies of different nodes can have one origin
		return live == c || isElsewhere || !vol.areRelated(e, vol.evidenceFor(live))
	})
}

// onlyMovedSince reports whether moves explain all generations between a live copy's record and a copy of its history.
// Each move leaves a fenced source behind. A gap may be an attach, which gives the data to another index.
func (vol *Volume) onlyMovedSince(live *Copy, e evidence) bool {
	sources := map[uint64]bool{generation.Fenced(live.Generation()): true}
	for id, other := range vol.recovery.Sightings[vol.id] {
		if other.History == e.history && id != live.id {
			sources[max(other.Generation, generation.First)] = true
		}
	}
	for g := generation.Fenced(live.Generation()); g < e.generation; g += 2 {
		if !sources[g] {
			return false
		}
	}
	return true
}

// isExplained reports whether the live copies account for a copy: as a standby copy, the target of a move that has not
// switched, or the source of one that has.
func (vol *Volume) isExplained(e evidence, relatives []*Copy) bool {
	if e.unused {
		isOpen := func(live *Copy) bool { return live.trust == unreported || live.trust == disputed }
		return len(relatives) > 0 && !slices.ContainsFunc(relatives, isOpen)
	}
	if e.inUse || len(relatives) != 1 {
		return false
	}
	successor := relatives[0]
	if vol.isDirectory { // an index that no node has fenced may have taken over since
		s := vol.evidenceFor(successor)
		return e.generation < s.generation && (successor.trust == confirmed || !e.endsOtherBranchThan(s))
	}
	return e.left && e.generation < successor.Generation()
}

// isCurrent reports whether a copy is provably newer than all others of its index.
func (vol *Volume) isCurrent(c *Copy, e evidence) bool {
	if e.unused || e.left || e.index == instance.NoIndex || !declaresVolumes(vol.active(), c.Volumes) {
		return false
	}
	holder := vol.liveAt(e.index)
	if !e.inUse && (vol.awaitsReports() || (e.confined && holder != c)) {
		return false
	}
	if holder == c {
		return true
	}
	for _, rival := range vol.disputedCopies() {
		r := vol.evidenceFor(rival)
		if rival != c && rival != holder && r.index == e.index && !e.labeled &&
			(r.inUse || r.generation >= e.generation) {
			return false
		}
	}
	if holder != nil && !e.inUse && vol.hasOtherBranch(e, holder) {
		return false
	}
	return holder == nil || vol.supersedes(e, holder)
}

// hasOtherBranch reports whether the holder or a rival is on another branch than a copy. Two leaders may have raised
// the generations of the branches, so those do not tell which has the last writes.
func (vol *Volume) hasOtherBranch(e evidence, holder *Copy) bool {
	h := vol.evidenceFor(holder)
	if h.endsOtherBranchThan(e) {
		return true
	}
	known := []string{"", e.lineage, h.lineage}
	return slices.ContainsFunc(vol.disputedCopies(), func(rival *Copy) bool {
		r := vol.evidenceFor(rival)
		return r.index == e.index && !slices.Contains(known, r.lineage)
	})
}

// supersedes reports whether a copy is provably newer than the one that has its index.
func (vol *Volume) supersedes(e evidence, holder *Copy) bool {
	h := vol.evidenceFor(holder)
	if holder.trust == confirmed || (h.inUse && h.index == holder.Index) {
		return false // both may have acknowledged writes
	}
	if vol.awaitsReportOf(holder) {
		return false
	}

	isNewer := e.generation > h.generation
	if e.labeled {
		// Its task proves the index. Only the generations of an undisputed holder with a history can contradict that.
		return isNewer || holder.trust != reported || e.history == "" || h.history == ""
	}

	// A reservation that was never reported has no history to compare. The label of its rival's last task names the index.
	isAbsent := holder.trust == unreported && !vol.isDirectory
	return isNewer && (isAbsent || vol.areRelated(e, h))
}

// adoptCopy makes a disputed copy the live one, without disturbing its tasks.
func (vol *Volume) adoptCopy(now time.Time, c *Copy, index int) {
	if vol.isDirectory {
		vol.mover.switchToFoundCopy(now, vol, vol.liveAt(index), c)
		return
	}

	f := vol.recovery.SightingOf(c.id)
	vol.owner.Adopt(now, f, index, func(i *instance.Instance) {
		next := copyOfInstance(i)
		next.generation = f.Generation
		if c.hasIndex() {
			next.generation = max(next.generation, c.generation)
		}
		vol.switchTo(index, next, adopted)
	})
}

// dismiss ends the dispute about a copy. Its tasks are stopped, and its data stays on its node.
func (vol *Volume) dismiss(c *Copy) {
	switch {
	case c.hasIndex():
		vol.enter(c, position{c.state, reported})
	case c.state == stateUnclaimed && !vol.isDirectory:
		vol.enter(c, unrecorded) // the offers show it as an orphan
	default:
		vol.enter(c, position{c.state, confirmed})
	}
}

// Dismiss stops considering the reservation of a sighting.
func (cat *Catalog) Dismiss(f *recovery.Sighting) {
	if vol, c := cat.copyByID(f.ID()); c != nil && c.trust == disputed {
		vol.dismiss(c)
	}
}

// accept records that a user has decided to use a reservation that its node has reported.
func (vol *Volume) accept(c *Copy) {
	if c.trust == unreported {
		return
	}
	c.generation = max(c.generation, vol.evidenceFor(c).reportedGeneration)
	if c.hasIndex() {
		vol.enter(c, position{c.state, confirmed})
	}
}

// awaitsReports reports whether a node that has not reported since the recovery may have newer copies.
func (vol *Volume) awaitsReports() bool {
	return vol.recovery.Incomplete() || (vol.isDirectory && len(vol.unlistedAgents()) > 0)
}

// awaitsReportOf reports whether a live copy's node may still report it.
func (vol *Volume) awaitsReportOf(live *Copy) bool {
	if !vol.isDirectory {
		return live.trust == unreported && vol.recovery.Awaited[vol.recovery.SightingOf(live.id).Peer] != nil
	}
	for _, n := range vol.recovery.Awaited {
		if n.Agent == live.Agent {
			return true
		}
	}
	return slices.Contains(vol.unlistedAgents(), live.Agent)
}

// declaresVolumes reports whether a definition has exactly the paths of the volumes.
func declaresVolumes(a *definition.App, volumes []placement.Volume) bool {
	declared := placement.DeclaredVolumes(a)
	return len(declared) == len(volumes) && !slices.ContainsFunc(volumes, func(v placement.Volume) bool {
		_, ok := declared[v.Path]
		return !ok
	})
}
