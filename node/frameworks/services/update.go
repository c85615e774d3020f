package services

import (
	"cmp"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// This file decides which reachable instances are replaced, in every mode. disruption.go decides when they may stop.
// An instance without a task, or one that is Inactive on an unreachable node, simply leaves its slot open.

// A reason tells why an instance is to be stopped.
type reason int

const (
	noReason  reason = iota
	outdated         // it runs another configuration than definitionFor returns
	newValues        // a label, secret or config of its node has changed
	unhealthy        // it has failed too many health checks
	leaving          // its node is evacuated, rebalancing moves it, or its index has a better instance
	switching        // a move or restore gives it other volumes
)

func (sv *Service) reasonToReplace(i *Instance) reason {
	switch {
	case !sv.upToDate(i):
		return outdated
	case sv.global != nil && sv.global.staleValues[i.Agent]:
		return newValues
	case i.Failing && i.Unreachable.IsZero():
		return unhealthy
	case i.Evacuation == driver.Drain, i.MoveTo != "", sv.leavesFailedDisk(i),
		i.Evacuation == driver.Maintenance && !i.Resident() && sv.volume.AgentOfCopy(i) != i.Agent:
		return leaving
	}
	return noReason
}

func (sv *Service) upToDate(i *Instance) bool {
	return i.Config == sv.definitionFor(i.Index).VersionInfo.LastConfigChange
}

// definitionFor returns the definition that the slot with the given index must run. Canaries and waves release
// the latest one to some indexes. A global instance is held on its own while it waits for its wave or a node value.
func (sv *Service) definitionFor(index int) *definition.App {
	if sv.canaryIndexes[index] && sv.inCanary() {
		return sv.App
	}
	if sv.global != nil && sv.global.held[index] != nil {
		return sv.global.held[index]
	}
	return sv.Active
}

// target returns the definition that replaces the outdated instances.
func (sv *Service) target() *definition.App {
	if sv.inCanary() {
		return sv.App
	}
	return sv.Active
}

// replace kills the instances that are to be replaced and may stop. It reports whether there were any.
func (u updater) replace(c *census) (killed bool) {
	if len(c.outdated)+len(c.leaving)+len(c.failing) == 0 {
		return false
	}
	b := u.newBudget(c)
	u.replaceOutdated(c, b)
	for _, i := range c.firstToKill(u.Service, c.leaving) {
		if c.mayLeave(u.now, u.Service, i) && b.allows(i, leaving) && !u.delaysDrain(c, i) && !u.awaitsOtherNode(c, i) {
			b.spend(i)
			u.kill(u.now, i)
		}
	}
	if b.spent && len(c.failing) > 0 && u.global == nil {
		c = u.censusInScope(u.now)
	}
	return u.replaceUnhealthy(c) || b.spent
}

func (u updater) replaceOutdated(c *census, b *budget) {
	pulls := b.pullWindow()
	for _, i := range c.firstToKill(u.Service, c.outdated) {
		if u.outlivesRejection(i) {
			continue
		}
		if u.ready(i) {
			pulls--
		}
		switch allowed := b.allows(i, u.reasonToReplace(i)); {
		case pulls < 0, u.stable(i) && pulls < u.scope.backlog.pullingBefore(i.Agent):
			return
		case !allowed && u.global == nil: // only a global service knows its next nodes, and pulls ahead
			return
		case u.awaitsImages(c, i):
		case allowed:
			b.spend(i)
			u.kill(u.now, i)
		default:
			u.global.blocked = true
		}
	}
}

func (u updater) replaceUnhealthy(c *census) (killed bool) {
	victims := c.firstToKill(u.Service, c.failing)
	if u.global != nil { // a node that always fails must not take every turn
		slices.SortStableFunc(victims, func(a, b *Instance) int { return a.Since.Compare(b.Since) })
	}
	victims = victims[:min(len(victims), c.unhealthyToKill(u.now, u.Service))]
	for _, i := range victims {
		if original := c.originalOf(i); original != nil && !slices.Contains(victims, original) {
			original.FailedSubstitutes++
			if outlastedSubstitutes(u.now, original) {
				i = original
			}
		}
		u.killUnhealthy(i)
	}
	return len(victims) > 0
}

// killPredecessors kills the instances whose replacements have exited, and reports whether there were any.
func (u updater) killPredecessors(c *census) (killed bool) {
	for _, exited := range c.exited {
		for _, i := range c.byIndex[exited.Index].all {
			if i.Phase() == instance.Active && (!exited.Exit.Failed || u.upToDate(i)) {
				u.kill(u.now, i)
				killed = true
			}
		}
	}
	return killed
}

// openSlots returns the existing instance slots in which a task may start now, most urgent first. It also returns how
// many new slots may be created.
func (c *census) openSlots(sv *Service) (open []*slot, missing int) {
	_, ceiling := bounds(sv.Active)
	room := ceiling - c.idle.instances
	for _, i := range c.stopping {
		if i.Spare && !i.Resident() && (i.Config != sv.Active.VersionInfo.LastConfigChange || sv.Active.IsSingleWriter()) {
			room-- // an outdated instance or a writer without a slot counts toward the instance limit too
		}
	}
	substitutes := c.substitutesAllowed(sv)
	for _, sl := range c.slots {
		room -= sl.alive
		if sl.current != nil || sv.exited(sl.dormant) || slices.ContainsFunc(sl.all, (*Instance).BlocksSlot) {
			continue
		}
		if slices.ContainsFunc(sl.all, sv.awaitsSubstitute) {
			if sl.alive > 1 || substitutes <= 0 {
				continue
			}
			substitutes--
		}
		open = append(open, sl)
	}
	slices.SortStableFunc(open, func(a, b *slot) int { return cmp.Compare(a.alive, b.alive) })
	empty := 0
	for empty < len(open) && open[empty].alive == 0 {
		empty++
	}
	missing = max(min(sv.Active.Instances-c.countSlots(), room-empty), 0)
	return open[:max(min(len(open), room-missing), 0)], missing
}
