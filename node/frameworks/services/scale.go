package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
)

// scale adjusts a service to the desired instance count by retiring or reusing existing instances. It reports whether
// it changed anything. It creates no instances; the place method does that later.
func (u updater) scale(c *census) (changed bool) {
	extra := c.countSlots() - u.Active.Instances
	if extra > 0 {
		// While the floor is not met, an instance that is in doubt may be one of the last that serve.
		wait := !u.Active.IsResident() && u.newBudget(c).spare < 0
		for _, sl := range u.leastValuable(c.slots)[:extra] {
			if wait && slices.ContainsFunc(sl.all, u.inDoubt) {
				continue
			}
			for _, i := range sl.all {
				u.retire(u.now, i)
			}
			changed = true
		}
		return changed
	}
	if len(c.spare) == 0 {
		return false
	}
	limit := 0 // when scaling up, use the lowest free indexes, with or without spare volumes
	for ; extra < 0; limit++ {
		if !c.hasSlot(u.Service, limit) {
			extra++
		}
	}
	for _, i := range c.spare {
		if i.Index < limit && c.byIndex[i.Index] == nil {
			changed = true
			u.reuse(i)
		}
	}
	return changed
}

// reuse gives a spare instance its slot back. It does nothing for other instances.
func (s *state) reuse(i *Instance) {
	if !i.Spare {
		return
	}
	i.Spare = false
	s.services[i.Service].volume.Reuse(i)
	s.storeInstance(i)
	if i.Dormant && i.Resident() {
		s.track(i, i.TaskIDs())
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
		if len(sv.layers) > 0 && sv.Active.KillSelection != definition.OldestFirst { // a restart does not make a container new
			return cmp.Or(cmp.Compare(sv.availability(x), sv.availability(y)), cmp.Compare(y.Evacuation, x.Evacuation),
				cmp.Compare(b.index, a.index))
		}
		return sv.compareValue(x, y)
	})
}

// retire stops an instance during a scale-down. The instance's volumes are kept for a later scale-up.
func (sv *Service) retire(now time.Time, i *Instance) {
	i.Retire()
	sv.storeInstance(i)
	if i.Phase() == instance.Active {
		sv.kill(now, i)
	}
	sv.changed[sv.id] = true
}

// deleteVacancies deletes the placeholder instances whose indexes no longer need to be reserved. It reports whether it
// deleted any placeholder.
func (u updater) deleteVacancies(c *census) (changed bool) {
	for _, i := range c.spare {
		if i.Vacant() {
			u.deleteInstance(i)
			changed = true
		}
	}
	for _, sl := range c.slots {
		for _, i := range sl.all {
			if i.Vacant() && (i != sl.dormant || sl.alive > 0 && !u.exited(i)) {
				u.deleteInstance(i)
				changed = true
			}
		}
	}
	return changed
}

// releaseIndex must be called when an instance leaves an index.
func (sv *Service) releaseIndex(index int) { sv.usedBelow = max(min(sv.usedBelow, index), 0) }

// unusedIndexes returns n instance indexes that a service does not use: those with a layer, and then the lowest.
func (sv *Service) unusedIndexes(n int) (out []int) {
	for index := range sv.placedLayers.AtIndex {
		if sv.placed.AtIndex[index] == nil {
			out = append(out, index)
		}
	}
	slices.Sort(out)
	out = out[:min(len(out), n)]
	for sv.placed.AtIndex[sv.usedBelow] != nil {
		sv.usedBelow++
	}
	for index := sv.usedBelow; len(out) < n; index++ {
		if sv.placed.AtIndex[index] == nil && sv.placedLayers.AtIndex[index] == nil {
			out = append(out, index)
		}
	}
	return out
}
