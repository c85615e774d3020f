package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
)

// slot holds the instances that share an index. It usually has one. While an instance without volumes is being
// replaced, it also has the replacement.
type slot struct {
	index   int
	all     []*Instance
	current *Instance // the instance that runs the active definition and is not being replaced, or nil
	dormant *Instance // the dormant instance with volumes, or else a vacant one, or nil
	alive   int       // instances whose task exists or may exist, apart from inactive ones
}

// census groups a service's instances by the action that they need. Spare instances are not assigned to a slot.
type census struct {
	slots    []*slot // slots by instance index
	byIndex  map[int]*slot
	spare    []*Instance
	current  []*Instance
	outdated []*Instance // run an earlier configuration
	failing  []*Instance // instances with the active configuration that failed their health checks too often
	leaving  []*Instance // instances with the active configuration whose agent is being evacuated, or whose slot has a better instance
	stopping []*Instance // instances that are being killed, including spare ones
}

// sortedInstances returns a service's instances by index and task ID, so that decisions do not depend on map order.
func (sv *Service) sortedInstances() []*Instance {
	out := make([]*Instance, 0, len(sv.Instances))
	for _, i := range sv.Instances {
		out = append(out, i)
	}
	slices.SortFunc(out, func(a, b *Instance) int {
		if a.Index != b.Index {
			return cmp.Compare(a.Index, b.Index)
		}
		return cmp.Compare(a.Task, b.Task)
	})
	return out
}

// takeCensus classifies the instances of a service that has an active definition.
func (sv *Service) takeCensus(now time.Time) *census {
	c := &census{byIndex: make(map[int]*slot, len(sv.Instances))}
	for _, i := range sv.sortedInstances() {
		if !i.Killed.IsZero() {
			c.stopping = append(c.stopping, i)
		}
		if i.Spare {
			c.spare = append(c.spare, i)
			continue
		}
		sl := c.byIndex[i.Index]
		if sl == nil {
			sl = &slot{index: i.Index}
			c.byIndex[i.Index], c.slots = sl, append(c.slots, sl)
		}
		sl.all = append(sl.all, i)
		c.classify(now, sv, sl, i)
	}
	for _, sl := range c.slots {
		if sl.current != nil {
			c.current = append(c.current, sl.current)
		}
	}
	return c
}

func (c *census) classify(now time.Time, sv *Service, sl *slot, i *Instance) {
	if i.Dormant {
		if sl.dormant == nil || i.resident() {
			sl.dormant = i
		}
		return
	}
	if i.Inactive(now, sv.Active) {
		return
	}
	sl.alive++
	switch {
	case !i.Killed.IsZero():
	case i.Config != sv.Active.VersionInfo.LastConfigChange:
		c.outdated = append(c.outdated, i)
	case i.Failing && i.Unreachable.IsZero():
		c.failing = append(c.failing, i)
	case i.evacuation == driver.Drain, i.evacuation == driver.Maintenance && !i.resident():
		c.leaving = append(c.leaving, i)
	case sl.current == nil:
		sl.current = i
	default: // for example, an unreachable instance has returned after it was replaced
		if sv.compareValue(i, sl.current) > 0 {
			i, sl.current = sl.current, i
		}
		c.leaving = append(c.leaving, i)
	}
}

// availability ranks an instance by how much it would be missed; higher is more.
func (sv *Service) availability(i *Instance) int {
	switch {
	case i.Dormant || !i.Killed.IsZero():
		return 0
	case !i.Unreachable.IsZero():
		return 1
	case !i.running():
		return 2
	case !sv.ready(i):
		return 3
	}
	return 4
}

// compareValue orders instances so that the one to kill first is the lowest: by availability, then those on an
// evacuated agent, then by the service's kill selection, then the highest index.
func (sv *Service) compareValue(a, b *Instance) int {
	age := b.Staged.Compare(a.Staged)
	if sv.Active.KillSelection == app.OldestFirst {
		age = -age
	}
	return cmp.Or(
		cmp.Compare(sv.availability(a), sv.availability(b)), cmp.Compare(b.evacuation, a.evacuation),
		age, cmp.Compare(b.Index, a.Index), cmp.Compare(a.Task, b.Task),
	)
}

// firstToKill returns the n instances that would be missed least. Among equally available ones it prefers those that
// have a replacement, so that every index keeps an instance for as long as possible.
func (c *census) firstToKill(sv *Service, from []*Instance, n int) []*Instance {
	if n <= 0 {
		return nil
	}
	cover := func(i *Instance) int {
		switch sl := c.byIndex[i.Index]; {
		case sl.current != nil && sv.ready(sl.current):
			return 2
		case sl.alive > 1:
			return 1
		}
		return 0
	}
	from = slices.SortedFunc(slices.Values(from), func(a, b *Instance) int {
		return cmp.Or(
			cmp.Compare(sv.availability(a), sv.availability(b)), cmp.Compare(cover(b), cover(a)), sv.compareValue(a, b),
		)
	})
	return from[:min(n, len(from))]
}
