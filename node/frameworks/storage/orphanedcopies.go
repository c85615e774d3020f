package storage

import (
	"maps"
	"slices"
	"time"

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
	only := !vol.latest().IsGlobal() && vol.highestIndex(vol.indexCount()-1) == 0
	candidates := slices.DeleteFunc(vol.unusedCopies(), func(v VolumeSet) bool {
		return vol.passive[v.Instance] == nil || vol.passive[v.Instance].state != stateUnclaimed
	})
	for _, id := range slices.Sorted(maps.Keys(bs.orphanedCopies)) {
		candidates = append(candidates, bs.orphanedCopies[id])
	}
	for _, v := range candidates {
		related := v.CopyLineage == branch.Lineage || branch.Lineage == "" && only
		if v.Service == vol.id && related && v.AsOf.After(newest.AsOf) && bs.liveByID(v.Instance) == nil {
			newest, found = v, true
		}
	}
	return newest, found
}

// mayHaveNewerData reports whether orphaned volumes were taken from their instance without a switch, which would have
// fenced them. No other volume then has their last writes.
func (cat *Catalog) mayHaveNewerData(v VolumeSet) bool {
	vol := cat.volumes[v.Service]
	return vol != nil && vol.latest() != nil && !vol.latest().SelfReplicating && v.UndeletedIndex == nil &&
		v.Generation == generation.Resumed(v.Generation)
}
