package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
)

// slot holds the instances of a service that have the same instance index. Usually there is only one. While an instance
// without volumes is being replaced, the slot holds both the old instance and its replacement.
type slot struct {
	index   int
	all     []*Instance
	current *Instance // up-to-date instance that is not being replaced, or nil
	dormant *Instance // instance without a task, or nil; an instance with volumes is preferred
	alive   int       // number of instances that may have a task, not counting inactive instances
	canary  bool      // the slot's next task is a canary
	agent   string    // for a global service, the slot's agent

}

// census groups a service's instances by the action that they need. Spare instances are not assigned to a slot.
type census struct {
	slots    []*slot // slots by instance index
	byIndex  map[int]*slot
	idle     idleCounts // if one of them is outdated, so is an instance in the census
	spare    []*Instance
	current  []*Instance
	outdated []*Instance // instances that run an earlier configuration
	failing  []*Instance // up-to-date instances that failed too many health checks
	leaving  []*Instance // up-to-date instances that are duplicates, are moved, or whose agent is evacuated
	stopping []*Instance // instances that are being killed, including spare ones
	exited   []*Instance // dormant instances that the restart policy keeps stopped
	canaries []*Instance // canaries that run in addition to the slots; they are in no other list

	unvisited backlogSums // of the nodes of a global service that have no slot here
}

// sortedInstances returns a service's instances by index and task ID, so that decisions do not depend on map order.
func (sv *Service) sortedInstances() []*Instance { return sortByIndex(inScope(scope{}, sv.placed)) }

// instancesAt is like sortedInstances for one index.
func (sv *Service) instancesAt(index int) []*Instance {
	return sortByIndex(slices.Clone(sv.placed.AtIndex[index]))
}

func sortByIndex(list []*Instance) []*Instance {
	slices.SortFunc(list, func(a, b *Instance) int {
		if a.Index != b.Index {
			return cmp.Compare(a.Index, b.Index)
		}
		return cmp.Compare(a.Task, b.Task)
	})
	return list
}

// takeCensus groups a service's instances by the action that they need. The service must have an active definition.
func (sv *Service) takeCensus(now time.Time) *census { return sv.censusOf(now, sv.sortedInstances()) }

// censusOf is takeCensus for some instances, which are sorted by index.
func (sv *Service) censusOf(now time.Time, instances []*Instance) *census {
	indexes := 0
	for n, i := range instances {
		if n == 0 || i.Index != instances[n-1].Index {
			indexes++
		}
	}
	c := &census{byIndex: make(map[int]*slot, indexes), slots: make([]*slot, 0, indexes)}
	slots, members := make([]slot, indexes), make([]*Instance, 0, len(instances)) // two allocations for all
	extraCanaries := sv.inCanary() && sv.canariesAreExtra()
	for _, i := range instances {
		if extraCanaries && !i.Spare && sv.isCanary(i) {
			c.canaries = append(c.canaries, i)
			continue
		}
		if i.Phase() == instance.Stopping {
			c.stopping = append(c.stopping, i)
		}
		if i.Spare {
			c.spare = append(c.spare, i)
			continue
		}
		sl := c.byIndex[i.Index]
		if sl == nil {
			sl = &slots[len(c.slots)]
			sl.index = i.Index
			c.byIndex[i.Index], c.slots = sl, append(c.slots, sl)
		}
		members = append(members, i)
		sl.all = slices.Clip(members[len(members)-len(sl.all)-1:])
		c.classify(now, sv, sl, i)
	}
	for _, sl := range c.slots {
		if sl.current != nil {
			c.current = append(c.current, sl.current)
		}
		if sv.exited(sl.dormant) {
			c.exited = append(c.exited, sl.dormant)
		}
	}
	return c
}

func (c *census) classify(now time.Time, sv *Service, sl *slot, i *Instance) {
	if i.Dormant {
		if sl.dormant == nil || i.Resident() || sv.exited(i) && !sl.dormant.Resident() {
			sl.dormant = i
		}
		return
	}
	if i.Inactive(now, sv.Active) {
		return
	}
	sl.alive++
	switch why := sv.reasonToReplace(i); {
	case i.Phase() == instance.Stopping:
	case why == outdated, why == newValues:
		c.outdated = append(c.outdated, i)
	case why == unhealthy:
		c.failing = append(c.failing, i)
	case why == leaving:
		c.leaving = append(c.leaving, i)
	case sl.current == nil:
		sl.current = i
	default: // for example, an unreachable instance has returned after it was replaced
		if cmp.Or(compareFiles(i, sl.current), sv.compareValue(i, sl.current)) > 0 {
			i, sl.current = sl.current, i
		}
		c.leaving = append(c.leaving, i)
	}
}

// availability ranks an instance by its contribution to the service's availability. A higher rank means that killing it
// does more harm.
func (sv *Service) availability(i *Instance) int {
	switch {
	case i.Phase() != instance.Active:
		return 0
	case !i.Unreachable.IsZero():
		return 1
	case !i.Running():
		return 2
	case !sv.ready(i):
		return 3
	case !sv.available(i):
		return 4
	case !sv.coversStop(i):
		return 5
	}
	return 6
}

// compareValue sorts instances so that the best instance to kill comes first. It compares, in order: availability,
// whether the agent is being evacuated, the service's killSelection setting, and the instance index (highest first).
func (sv *Service) compareValue(a, b *Instance) int {
	availability := cmp.Compare(sv.availability(a), sv.availability(b))
	return cmp.Or(availability, cmp.Compare(b.Evacuation, a.Evacuation), sv.compareAge(a, b))
}

// compareAge is the part of compareValue that does not change while instances run.
func (sv *Service) compareAge(a, b *Instance) int {
	age := b.Staged.Compare(a.Staged)
	if sv.Active.KillSelection == definition.OldestFirst {
		age = -age
	}
	if order := cmp.Or(age, cmp.Compare(b.Index, a.Index)); order != 0 {
		return order
	}
	return cmp.Compare(a.Task, b.Task)
}

// firstToKill sorts instances by how much their loss affects availability. On a tie it prefers instances that already
// have a replacement, so that every instance index stays in service for as long as possible.
func (c *census) firstToKill(sv *Service, from []*Instance) []*Instance {
	if sv.Active.IsGlobal() {
		slices.SortStableFunc(from, func(a, b *Instance) int {
			return cmp.Or(compareBool(sv.stable(a), sv.stable(b)), cmp.Compare(a.Agent, b.Agent))
		})
		return from
	}
	cover := func(i *Instance) int {
		switch sl := c.byIndex[i.Index]; {
		case sl.current != nil && sv.coversStop(sl.current):
			return 2
		case sl.alive > 1:
			return 1
		}
		return 0
	}

	type ranked struct {
		*Instance
		availability, cover int
	}
	list := make([]ranked, len(from))
	for n, i := range from {
		list[n] = ranked{i, sv.availability(i), cover(i)}
	}
	slices.SortFunc(list, func(a, b ranked) int {
		order := cmp.Or(a.availability-b.availability, b.cover-a.cover, cmp.Compare(b.Evacuation, a.Evacuation))
		if order != 0 {
			return order
		}
		return sv.compareAge(a.Instance, b.Instance)
	})
	sorted := make([]*Instance, len(list))
	for n, r := range list {
		sorted[n] = r.Instance
	}
	return sorted
}

// replacementOf returns the current instance that runs next to one that is being replaced, or nil.
func (c *census) replacementOf(i *Instance) *Instance {
	if sl := c.byIndex[i.Index]; sl != nil {
		return sl.current
	}
	return nil
}
