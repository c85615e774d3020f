package storage

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
)

// A restored snapshot can predate a standby copy, which is then an orphan. Its node still knows the time and the lineage
// of its last pass. The answers are not stored, so a new leader asks again.

// UndatedOrphans returns the orphans that no task has used, and whose nodes have not been asked for their last pass.
func (cat *Catalog) UndatedOrphans(machines []placement.Machine) (undated []VolumeSet) {
	known := map[string]VolumeSet{}
	for _, v := range cat.Volumes(machines) {
		if v.State != Orphaned || v.Generation > 0 || len(v.Volumes) == 0 {
			continue
		}
		if _, asked := cat.orphanedCopies[v.Instance]; asked {
			known[v.Instance] = v
		} else if cat.agents.Responds(v.Agent) {
			undated = append(undated, v)
		}
	}
	cat.orphanedCopies = known
	return undated
}

// DateOrphan records the last pass of an orphan. The time is zero if it has had none.
func (cat *Catalog) DateOrphan(v VolumeSet, pass time.Time, lineage string) {
	v.AsOf, v.CopyLineage = pass, lineage
	setKey(&cat.orphanedCopies, v.Instance, v)
}

// newerOrphan returns an orphaned standby copy of an instance's data that is newer than its other copies and its
// backups. Only its node vouches for it, so it is suggested to the user, and never chosen automatically.
func (bs *backupSchedule) newerOrphan(vol *Volume, live *Copy) (newest VolumeSet, found bool) {
	known, _ := vol.newestCopy(live)
	branch := bs.branchOf(vol, live)
	newest.AsOf = slices.MaxFunc([]time.Time{known.AsOf, branch.Time}, time.Time.Compare)
	candidates := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool {
		return vol.passive[v.Instance] == nil || vol.passive[v.Instance].state != stateUnclaimed
	})
	for _, id := range slices.Sorted(maps.Keys(bs.orphanedCopies)) {
		candidates = append(candidates, bs.orphanedCopies[id])
	}
	for _, v := range candidates {
		related := vol.matchesLineage(v, branch.Lineage)
		if v.Service == vol.id && related && v.AsOf.After(newest.AsOf) && bs.liveByID(v.Instance) == nil {
			newest, found = v, true
		}
	}
	return newest, found
}

// matchesLineage reports whether a dated copy has the data of an index, whose lineage is "" if it is unknown.
func (vol *Volume) matchesLineage(v VolumeSet, lineage string) bool {
	hasOneIndex := !vol.latest().IsGlobal() && vol.highestIndex(vol.indexCount()-1) == 0
	return v.CopyLineage == lineage || (lineage == "" && hasOneIndex)
}

// possibleCopies returns the retained and orphaned copies that may have the data of a lost one, although no recovery
// chooses them. One example is the target of a move that has failed because its source is gone.
func (cat *Catalog) possibleCopies(vol *Volume, live *Copy) []VolumeSet {
	copies := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool {
		isIncomplete := vol.passive[v.Instance] != nil && !v.record.Complete()
		return v.State != Retained || v.Live || isIncomplete || cat.IsOnRemovedNode(v)
	})
	if !vol.isDirectory {
		copies = append(copies, cat.orphansOf(vol)...)
	}

	lineage := cat.backups.branchOf(vol, live).Lineage
	return slices.DeleteFunc(copies, func(v VolumeSet) bool {
		switch {
		case v.CopyOf != instance.NoIndex:
			return v.CopyOf != live.Index
		case v.CopyLineage != "":
			return !vol.matchesLineage(v, lineage)
		default:
			return vol.latest().IsGlobal() // it has the data of its own node
		}
	})
}

// orphansOf returns the orphaned reservations of a service that have volumes.
func (cat *Catalog) orphansOf(vol *Volume) (orphans []VolumeSet) {
	for _, m := range cat.agents.RecentMachines(cat.now) {
		for _, r := range m.Reservations() {
			if len(r.Volumes) == 0 || placement.ServiceOf(r.Instance) != vol.id {
				continue
			}
			v, err := cat.findCopy(r.Instance, []placement.Machine{m})
			if err == nil && v.State == Orphaned {
				orphans = append(orphans, v)
			}
		}
	}
	return orphans
}

// mayHaveNewerData reports whether orphaned volumes were taken from their instance without a switch, which would have
// fenced them. No other volume then has their last writes.
func (cat *Catalog) mayHaveNewerData(v VolumeSet) bool {
	vol := cat.volumes[v.Service]
	return vol != nil && vol.latest() != nil && !vol.latest().SelfReplicating && v.UndeletedIndex == nil &&
		v.Generation == generation.Resumed(v.Generation)
}
