package services

import (
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// slotScope limits the reconciliation of a replicated service to some indexes. Each other index has one instance, which
// is idle, and affects decisions only by being counted. An update therefore visits the instances that it is replacing,
// and those that are next in turn.
type slotScope struct {
	indexes map[int]bool

	// These hold the instances that were outdated when the scope was created, in the order in which they get successors
	// and in which they are killed. They may have stopped since.
	toSucceed, toKill []*Instance
	queued            map[*Instance]bool
}

func atIndexes[T comparable](indexes map[int]bool, l instance.Locations[T]) []T {
	items := make([]T, 0, min(2*len(indexes), len(l.Of)))
	for index := range indexes {
		items = append(items, l.AtIndex[index]...)
	}
	return items
}

// isIdle reports whether an instance counts toward the floor, has no timeout, and is the only one of its index.
func (sv *Service) isIdle(i *Instance) bool {
	if len(sv.placed.AtIndex[i.Index]) > 1 || i.Spare || i.Failing || i.MoveTo != "" {
		return false
	}
	if !i.Unreachable.IsZero() || i.WasInactive || i.Evacuation != driver.NoEvacuation {
		return false
	}
	return sv.coversStop(i)
}

// needsAllSlots reports whether a replicated service is in a state whose decisions compare all instances.
func (u updater) needsAllSlots() bool {
	return u.App == nil || u.problem != "" || u.inCanary() || u.Rebalancing || u.isRejected() ||
		u.recoverer.current != nil
}

// widenSlotScope adds the indexes for which something has changed without an event.
func (u updater) widenSlotScope() {
	if u.scope.basis != u.currentBasis() || u.needsAllSlots() {
		u.scope = scope{}
		return
	}

	if unresponsive := u.agentTable.Unresponsive(); len(unresponsive) <= len(u.placed.OnAgent) {
		for agent := range unresponsive {
			u.addSlotsOn(agent)
		}
	} else {
		for agent := range u.placed.OnAgent {
			if unresponsive[agent] {
				u.addSlotsOn(agent)
			}
		}
	}
	u.addNextOutdated()
}

// addSlotsOn adds the indexes of an agent's instances to the scope of a replicated service.
func (sv *Service) addSlotsOn(agent string) {
	for _, i := range sv.placed.OnAgent[agent] {
		sv.scope.addIndex(i.Index)
	}
}

func (sc *scope) addIndex(index int) {
	if sc.slots != nil {
		sc.slots.indexes[index] = true
	}
}

// narrowSlotScope drops the indexes that need no attention after a reconciliation.
func (u updater) narrowSlotScope() {
	basis := u.currentBasis()
	if u.needsAllSlots() || u.scope.agents != nil || (u.scope.slots != nil && u.scope.basis != basis) {
		u.scope = scope{}
		return
	}

	instances := inScope(u.scope, u.placed)
	layers := inScope(u.scope, u.placedLayers)
	if u.scope.slots == nil {
		u.scope = scope{slots: u.queueOutdated(instances), basis: basis}
	}
	sc := u.scope.slots
	sc.indexes = map[int]bool{}
	for _, i := range instances {
		if !u.isIdle(i) || (!u.upToDate(i) && !sc.queued[i]) {
			sc.indexes[i.Index] = true
		}
	}
	for _, l := range layers {
		if !u.usesLayer(l) {
			sc.indexes[l.Index] = true
		}
	}
	u.addNextOutdated()
}

func (sv *Service) queueOutdated(instances []*Instance) *slotScope {
	sc := &slotScope{}
	for _, i := range instances {
		if i.Phase() == instance.Active && !sv.upToDate(i) {
			sc.toSucceed = append(sc.toSucceed, i)
			setKey(&sc.queued, i, true)
		}
	}
	sortByIndex(sc.toSucceed)
	sc.toKill = slices.SortedFunc(slices.Values(sc.toSucceed), sv.compareAge)
	return sc
}

// addNextOutdated adds at least as many idle, outdated instances to the scope as one reconciliation can give a
// successor, kill, or pull images for. The decisions are then the same as with all instances.
func (sv *Service) addNextOutdated() {
	sc := sv.scope.slots
	if len(sc.queued) == 0 {
		return
	}
	busy := 0
	for index := range sc.indexes {
		busy += len(sv.placed.AtIndex[index]) - countInstances(sv.isIdle, sv.placed.AtIndex[index])
	}
	floor, ceiling := bounds(sv.Active)
	sc.toSucceed = sv.addFirstIdle(sc.toSucceed, ceiling-(len(sv.Instances)-busy))
	sc.toKill = sv.addFirstIdle(sc.toKill, max(len(sv.Instances)-floor, 0)+pullAhead+1)
	if len(sc.queued) == 0 {
		*sc = slotScope{indexes: sc.indexes}
	}
}

// addFirstIdle adds the first n idle instances of a queue to the scope. It returns the queue without the stopped
// instances that it has passed.
func (sv *Service) addFirstIdle(queue []*Instance, n int) []*Instance {
	sc := sv.scope.slots
	passed, kept := 0, 0
	for ; passed < len(queue) && n > 0; passed++ {
		i := queue[passed]
		if sv.Instances[i.Task] != i || i.Phase() != instance.Active || !sc.queued[i] {
			delete(sc.queued, i)
			continue
		}
		queue[kept] = i
		kept++
		if sv.isIdle(i) {
			sc.indexes[i.Index] = true
			n--
		}
	}
	copy(queue[passed-kept:], queue[:kept])
	clear(queue[:passed-kept])
	return queue[passed-kept:]
}

// hasOutdatedInQueue reports whether an update has yet to kill an instance that is in service.
func (sv *Service) hasOutdatedInQueue() bool {
	return slices.ContainsFunc(sv.scope.slots.toKill, func(i *Instance) bool {
		return sv.Instances[i.Task] == i && !i.Spare && i.Phase() == instance.Active && !i.CutOff() && !sv.upToDate(i)
	})
}

// censusInScope is like takeCensus, but only counts the instances outside the scope.
func (sv *Service) censusInScope(now time.Time) *census {
	instances := sv.instancesInScope()
	c := sv.censusOf(now, instances)
	c.idle = len(sv.Instances) - len(instances)
	return c
}

// hasSlot reports whether an index has an instance that is not spare.
func (c *census) hasSlot(sv *Service, index int) bool {
	isIdle := c.idle > 0 && !sv.scope.slots.indexes[index] && sv.placed.AtIndex[index] != nil
	return isIdle || c.byIndex[index] != nil
}

// countSlots includes the slots outside the scope.
func (c *census) countSlots() int { return len(c.slots) + c.idle }
