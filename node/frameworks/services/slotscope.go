package services

import (
	"container/heap"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// slotScope limits the reconciliation of a replicated service to some indexes. The other slots are *idle*: they have no
// timeout, and affect decisions only by being counted, until they change or their turn in an update has come. An idle
// slot has one instance that counts toward the floor, or a current one that is starting, or an outdated one of the
// first kind next to one of the second.
type slotScope struct {
	indexes map[int]bool

	// These describe the idle slots.
	starting          map[int]bool        // the indexes that have a starting instance
	outdated          map[int]*queuedSlot // the indexes that have an outdated one
	toSucceed, toKill slotQueue           // the former lacks the slots that have both
}

// idleCounts sums up the slots outside a slotScope.
type idleCounts struct {
	slots, instances int
	covering         int // instances that count toward the floor; the others are starting
}

func newSlotScope(a *definition.App) *slotScope {
	return &slotScope{
		indexes: map[int]bool{}, toSucceed: slotQueue{order: successionOrder},
		toKill: slotQueue{order: killOrder, oldestFirst: a.KillSelection == definition.OldestFirst},
	}
}

// add puts an index into the scope. sc may be nil.
func (sc *slotScope) add(index int) {
	if sc == nil {
		return
	}
	sc.indexes[index] = true
	delete(sc.starting, index)
	if sl := sc.outdated[index]; sl != nil {
		delete(sc.outdated, index)
		sc.toKill.remove(sl)
		if !sl.hasSuccessor {
			sc.toSucceed.remove(sl)
		}
	}
}

func atIndexes[T comparable](indexes map[int]bool, l instance.Locations[T]) []T {
	items := make([]T, 0, min(2*len(indexes), len(l.Of)))
	for index := range indexes {
		items = append(items, l.AtIndex[index]...)
	}
	return items
}

// addSlotsOn adds the indexes of an agent's instances to the scope of a replicated service.
func (sv *Service) addSlotsOn(agent string) {
	for _, i := range sv.placed.OnAgent[agent] {
		sv.scope.slots.add(i.Index)
	}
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

	unresponsive := u.agentTable.Unresponsive()
	if len(unresponsive) <= len(u.placed.OnAgent) {
		for agent := range unresponsive {
			u.addSlotsOn(agent)
		}
		return
	}
	for agent := range u.placed.OnAgent {
		if unresponsive[agent] {
			u.addSlotsOn(agent)
		}
	}
}

// addNextOutdated adds at least as many outdated instances to the scope as this reconciliation can give a successor,
// kill, or pull images for. The decisions are then the same as with all instances.
func (sv *Service) addNextOutdated() {
	sc := sv.scope.slots
	if sc == nil || len(sc.outdated) == 0 {
		return
	}

	// These are upper bounds for the results of openSlots and newBudget.
	floor, ceiling := bounds(sv.Active)
	room, spare := ceiling-len(sv.Instances), len(sv.Instances)-len(sc.starting)-floor
	for index := range sc.indexes {
		here := sv.placed.AtIndex[index]
		isAhead := sc.toSucceed.Len() > 0 && index < sc.toSucceed.slots[0].index
		if isAhead && len(here) == 1 && sv.isServing(here[0]) && !sv.upToDate(here[0]) {
			room--
		}
		for _, i := range here {
			if i.Dormant || i.Spare || !i.Unreachable.IsZero() {
				room++
			}
			if !i.Dormant && !sv.coversStop(i) {
				spare--
			}
		}
	}

	for ; room > 0 && sc.toSucceed.Len() > 0; room-- {
		sc.add(sc.toSucceed.slots[0].index)
	}
	kills := 1 // the first one that may not stop ends the search
	if spare > 0 {
		kills += spare + pullAhead
	}
	for ; kills > 0 && sc.toKill.Len() > 0; kills-- {
		sc.add(sc.toKill.slots[0].index)
	}
}

// narrowSlotScope drops the idle slots after a reconciliation.
func (u updater) narrowSlotScope() {
	basis := u.currentBasis()
	if u.needsAllSlots() || u.scope.agents != nil || (u.scope.slots != nil && u.scope.basis != basis) {
		u.scope = scope{}
		return
	}
	if u.scope.slots == nil {
		u.scope = scope{slots: newSlotScope(u.Active), basis: basis}
		for index := range u.placed.AtIndex {
			u.scope.slots.add(index)
		}
		for index := range u.placedLayers.AtIndex {
			u.scope.slots.add(index)
		}
	}

	sc := u.scope.slots
	visited := len(sc.indexes)
	for _, sl := range u.open {
		sc.add(sl.index)
		sc.indexes[sl.index] = false // it stays, because it is about to change
	}
	for index, mayLeave := range sc.indexes {
		if mayLeave && u.recordIfIdle(index) {
			delete(sc.indexes, index)
		} else {
			sc.indexes[index] = true
		}
	}
	if visited > largeService && len(sc.indexes) < visited/4 { // a map keeps its capacity, and stays slow to iterate
		sc.indexes = maps.Collect(maps.All(sc.indexes))
	}
}

// recordIfIdle reports whether a slot may leave the scope, and then records what is needed to count it.
func (sv *Service) recordIfIdle(index int) bool {
	var serving, starting *Instance
	for _, i := range sv.placed.AtIndex[index] {
		switch {
		case serving == nil && sv.isServing(i):
			serving = i
		case starting == nil && sv.isStarting(i):
			starting = i
		default:
			return false
		}
	}
	isOutdated := serving != nil && !sv.upToDate(serving)
	if serving != nil && starting != nil && !isOutdated {
		return false
	}
	if slices.ContainsFunc(sv.placedLayers.AtIndex[index], func(l *layer) bool { return !sv.usesLayer(l) }) {
		return false
	}

	sc := sv.scope.slots
	if starting != nil {
		setKey(&sc.starting, index, true)
	}
	if isOutdated {
		sl := &queuedSlot{index: index, staged: serving.Staged, hasSuccessor: starting != nil}
		setKey(&sc.outdated, index, sl)
		heap.Push(&sc.toKill, sl)
		if !sl.hasSuccessor {
			heap.Push(&sc.toSucceed, sl)
		}
	}
	return true
}

// isUndisturbed reports whether an instance has no timeout, and no reason to be replaced other than its version.
func isUndisturbed(i *Instance) bool {
	if i.Phase() != instance.Active || i.Spare || i.Failing || i.MoveTo != "" {
		return false
	}
	return i.Unreachable.IsZero() && !i.WasInactive && i.Evacuation == driver.NoEvacuation
}

func (sv *Service) isServing(i *Instance) bool { return isUndisturbed(i) && sv.coversStop(i) }

func (sv *Service) isStarting(i *Instance) bool {
	return isUndisturbed(i) && sv.upToDate(i) && sv.isUnderway(i) && !sv.isBehind(i)
}

// censusInScope is like takeCensus, but only counts the idle slots.
func (sv *Service) censusInScope(now time.Time) *census {
	instances := sv.instancesInScope()
	c := sv.censusOf(now, instances)
	if sc := sv.scope.slots; sc != nil {
		c.idle.instances = len(sv.Instances) - len(instances)
		c.idle.covering = c.idle.instances - len(sc.starting)
		c.idle.slots = c.idle.instances - (sc.toKill.Len() - sc.toSucceed.Len())
	}
	return c
}

// hasSlot reports whether an index has an instance that is not spare.
func (c *census) hasSlot(sv *Service, index int) bool {
	isIdle := c.idle.slots > 0 && !sv.scope.slots.indexes[index] && sv.placed.AtIndex[index] != nil
	return isIdle || c.byIndex[index] != nil
}

// countSlots includes the idle slots.
func (c *census) countSlots() int { return len(c.slots) + c.idle.slots }
