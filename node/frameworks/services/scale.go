package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/app"
)

// scale adjusts a service to the desired instance count by retiring or reusing existing instances. It reports whether
// it changed anything. It creates no instances; the place method does that later.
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
	limit := 0 // when scaling up, use the lowest free indexes, with or without spare volumes
	for ; extra < 0; limit++ {
		if c.byIndex[limit] == nil {
			extra++
		}
	}
	for _, i := range c.spare {
		if i.Index < limit && c.byIndex[i.Index] == nil {
			changed = true
			s.reuse(i)
		}
	}
	return changed
}

// reuse gives a spare instance its slot back. It does nothing for other instances.
func (s *Scheduler) reuse(i *Instance) {
	if !i.Spare {
		return
	}
	i.Spare = false
	if s.storeInstance(i); i.Dormant && i.resident() {
		s.track(i, i.taskIDs())
	}
}

// leastValuable sorts slots in the order in which a scale-down removes them. For a service with volumes, the highest
// index goes first. For any other service, the instance whose loss affects availability least goes first.
func (sv *Service) leastValuable(slots []*slot) []*slot {
	return slices.SortedFunc(slices.Values(slots), func(a, b *slot) int {
		if sv.Active.IsResident() {
			return cmp.Compare(b.index, a.index)
		}
		x, y := slices.MaxFunc(a.all, sv.compareValue), slices.MaxFunc(b.all, sv.compareValue)
		if len(sv.layers) > 0 && sv.Active.KillSelection != app.OldestFirst { // a restart does not make a container new
			return cmp.Or(cmp.Compare(sv.availability(x), sv.availability(y)), cmp.Compare(y.evacuation, x.evacuation),
				cmp.Compare(b.index, a.index))
		}
		return sv.compareValue(x, y)
	})
}

// retire stops an instance during a scale-down. The instance's volumes are kept for a later scale-up.
func (s *Scheduler) retire(now time.Time, sv *Service, i *Instance) {
	i.Spare, i.Exit = true, nil
	if s.storeInstance(i); !i.Dormant && i.Killed.IsZero() {
		s.kill(now, i)
	}
	s.changed[sv.id] = true
}

// deleteVacancies deletes the placeholder instances whose indexes no longer need to be reserved. It reports whether it
// deleted any placeholder.
func (s *Scheduler) deleteVacancies(sv *Service, c *census) (changed bool) {
	for _, i := range c.spare {
		if i.vacant() {
			s.deleteInstance(sv, i)
			changed = true
		}
	}
	for _, sl := range c.slots {
		for _, i := range sl.all {
			if i.vacant() && (i != sl.dormant || sl.alive > 0 && !sv.exited(i)) {
				s.deleteInstance(sv, i)
				changed = true
			}
		}
	}
	return changed
}

// unusedIndexes returns n instance indexes that a service does not use: those with a layer, and then the lowest.
func (sv *Service) unusedIndexes(n int) (out []int) {
	for index := range sv.placedLayers.atIndex {
		if sv.placed.atIndex[index] == nil {
			out = append(out, index)
		}
	}
	slices.Sort(out)
	out = out[:min(len(out), n)]
	for index := 0; len(out) < n; index++ {
		if sv.placed.atIndex[index] == nil && sv.placedLayers.atIndex[index] == nil {
			out = append(out, index)
		}
	}
	return out
}
