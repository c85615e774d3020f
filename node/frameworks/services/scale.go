package services

import (
	"cmp"
	"slices"
	"time"
)

// scale gives a service as many slots as it should have instances, as far as existing instances allow. It reports
// whether it changed anything. Slots that are still missing afterwards are created by place.
func (s *Scheduler) scale(now time.Time, sv *Service, c *census) (changed bool) {
	extra := len(c.slots) - sv.Active.Instances
	if extra > 0 {
		for _, sl := range sv.leastValuable(c.slots)[:extra] {
			for _, i := range sl.all {
				s.retire(now, sv, i)
			}
		}
		return true
	}
	if len(c.spare) == 0 {
		return false
	}
	limit := 0 // a service grows by its lowest free indexes, whether or not they have spare volumes
	for ; extra < 0; limit++ {
		if c.byIndex[limit] == nil {
			extra++
		}
	}
	for _, i := range c.spare {
		if i.Index < limit && c.byIndex[i.Index] == nil {
			changed, i.Spare = true, false
			if s.storeInstance(i); i.Dormant && i.resident() {
				s.track(i, i.taskIDs())
			}
		}
	}
	return changed
}

// leastValuable orders slots for scaling down. A service with volumes loses its highest index. Any other service
// loses the instance that would be missed least.
func (sv *Service) leastValuable(slots []*slot) []*slot {
	return slices.SortedFunc(slices.Values(slots), func(a, b *slot) int {
		if sv.Active.Resident() {
			return cmp.Compare(b.index, a.index)
		}
		return sv.compareValue(slices.MaxFunc(a.all, sv.compareValue), slices.MaxFunc(b.all, sv.compareValue))
	})
}

// retire takes an instance out of its slot and stops it. Its volumes stay as spares.
func (s *Scheduler) retire(now time.Time, sv *Service, i *Instance) {
	i.Spare = true
	if s.storeInstance(i); !i.Dormant && i.Killed.IsZero() {
		s.kill(now, i)
	}
	s.changed[sv.id] = true
}

// deleteVacancies deletes the vacant instances that no longer hold an index for anything, and reports whether there
// were any.
func (s *Scheduler) deleteVacancies(sv *Service, c *census) (changed bool) {
	for _, i := range c.spare {
		if i.vacant() {
			s.deleteInstance(sv, i)
			changed = true
		}
	}
	for _, sl := range c.slots {
		for _, i := range sl.all {
			if i.vacant() && (i != sl.dormant || sl.alive > 0) {
				s.deleteInstance(sv, i)
				changed = true
			}
		}
	}
	return changed
}

// unusedIndexes returns the n lowest indexes that none of a service's instances has.
func (sv *Service) unusedIndexes(n int) (out []int) {
	used := make(map[int]bool, len(sv.Instances))
	for _, i := range sv.Instances {
		used[i.Index] = true
	}
	for index := 0; len(out) < n; index++ {
		if !used[index] {
			out = append(out, index)
		}
	}
	return out
}
