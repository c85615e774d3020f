package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// A restored snapshot can predate a standby copy, which is then an orphan. Its node still knows the time and the lineage
// of its last pass. The answers are not stored, so a new leader asks again.

// UndatedOrphans returns the orphans that no task has used, and whose nodes have not been asked for their last pass.
func (s *Scheduler) UndatedOrphans(machines []placement.Machine) (undated []VolumeSet) {
	known := map[string]VolumeSet{}
	for _, v := range s.Volumes(machines) {
		if v.State != Orphaned || v.Generation > 0 || len(v.Volumes) == 0 {
			continue
		}
		if _, asked := s.orphanedCopies[v.Instance]; asked {
			known[v.Instance] = v
		} else if s.responds(v.Agent) {
			undated = append(undated, v)
		}
	}
	s.orphanedCopies = known
	return undated
}

// DateOrphan records the last pass of an orphan. The time is zero if it has had none.
func (s *Scheduler) DateOrphan(v VolumeSet, pass time.Time, lineage string) {
	v.AsOf, v.CopyLineage = pass, lineage
	setKey(&s.orphanedCopies, v.Instance, v)
}

// newerOrphan returns an orphaned standby copy of an instance's data that is newer than its other copies and its
// backups. Only its node vouches for it, so it is suggested to the user, and never chosen automatically.
func (bs *backupSchedule) newerOrphan(sv *Service, i *Instance) (newest VolumeSet, found bool) {
	known, _ := sv.newestCopy(i)
	branch := bs.branchOf(sv, i)
	newest.AsOf = slices.MaxFunc([]time.Time{known.AsOf, branch.Time}, time.Time.Compare)
	only := !sv.App.IsGlobal() && sv.highestIndex(sv.App.Instances-1) == 0
	candidates := slices.DeleteFunc(sv.unusedCopies(), func(v VolumeSet) bool {
		return sv.copies.byID[v.Instance] == nil || !sv.copies.byID[v.Instance].Found
	})
	for _, id := range slices.Sorted(maps.Keys(bs.orphanedCopies)) {
		candidates = append(candidates, bs.orphanedCopies[id])
	}
	for _, v := range candidates {
		related := v.CopyLineage == branch.Lineage || branch.Lineage == "" && only
		if v.Service == sv.id && related && v.AsOf.After(newest.AsOf) && bs.instance(v.Instance) == nil {
			newest, found = v, true
		}
	}
	return newest, found
}
