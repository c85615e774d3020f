package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// CancelWipe stops destroying the volumes of a wiped instance. Volumes that still exist, or that come back from their
// node's trash, are then orphaned.
func (s *Scheduler) CancelWipe(now time.Time, id string) {
	if r := s.releases.byID[id]; r != nil {
		s.releases.canceled[id] = r.generation()
		s.finishRelease(r)
		s.Tick(now)
	}
}

// machines returns the agents as the leader last saw them.
func (s *Scheduler) machines() []placement.Machine {
	if s.policy.Unoffered == nil {
		return nil
	}
	return s.policy.Unoffered()
}

// adoptUndeleted gives a new service the undeleted volumes of its predecessor, each at its old index. They are spare,
// so they are used before any volume is created. Volumes that do not fit the definition stay orphaned.
func (s *Scheduler) adoptUndeleted(sv *Service) {
	if sv.App == nil || !sv.App.Resident() {
		return
	}
	machines := s.machines()
	var found []placement.Reservation
	for _, m := range machines {
		for _, r := range m.Reservations() {
			// A volume of generation 0 may be an incomplete copy.
			if r.UndeletedIndex != nil && r.Generation > 0 && placement.ServiceOf(r.Instance) == sv.id {
				found = append(found, r)
			}
		}
	}
	slices.SortFunc(found, func(a, b placement.Reservation) int {
		return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(a.Instance, b.Instance))
	})
	for _, r := range found {
		i, orphaned, err := s.findVolumes(r.Instance, machines)
		taken := slices.ContainsFunc(sv.sortedInstances(), func(o *Instance) bool { return o.Index == *r.UndeletedIndex })
		if err == nil && orphaned && !taken && checkAttach(sv, i, orphaned, 0) == nil {
			i.Index, i.Spare = *r.UndeletedIndex, true
			s.index(sv, i)
			s.storeInstance(i)
		}
	}
}
