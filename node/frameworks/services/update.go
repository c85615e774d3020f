package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
)

// This file decides which instances are replaced, in every mode. disruption.go decides when they may stop.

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
	case i.evacuation == driver.Drain, i.evacuation == driver.Maintenance && !i.resident(), i.MoveTo != "":
		return leaving
	}
	return noReason
}

func (sv *Service) upToDate(i *Instance) bool {
	return i.Config == sv.definitionFor(i.Index).VersionInfo.LastConfigChange
}

// definitionFor returns the definition that the slot with the given index must run. Canaries and waves release
// the latest one to some indexes. A global instance is held on its own while it waits for its wave or a node value.
func (sv *Service) definitionFor(index int) *app.App {
	if sv.canaryIndexes[index] && sv.inCanary() {
		return sv.App
	}
	if sv.global != nil && sv.global.held[index] != nil {
		return sv.global.held[index]
	}
	return sv.Active
}

// target returns the definition that replaces the outdated instances.
func (sv *Service) target() *app.App {
	if sv.inCanary() {
		return sv.App
	}
	return sv.Active
}

// replace kills the instances that are to be replaced and may stop. It reports whether there were any.
func (s *Scheduler) replace(now time.Time, sv *Service, c *census) (killed bool) {
	b := sv.newBudget(c)
	s.replaceOutdated(now, sv, c, b)
	for _, i := range c.firstToKill(sv, c.leaving) {
		if c.mayLeave(now, sv, i) && b.allows(i, leaving) && !s.delaysDrain(now, sv, c, i) {
			b.spend(i)
			s.kill(now, i)
		}
	}
	if b.spent && len(c.failing) > 0 && sv.global == nil {
		c = sv.takeCensus(now)
	}
	return s.replaceUnhealthy(now, sv, c) || b.spent
}

func (s *Scheduler) replaceOutdated(now time.Time, sv *Service, c *census, b *budget) {
	pulls := max(b.spare, 0) + pullAhead
	for _, i := range c.firstToKill(sv, c.outdated) {
		if sv.ready(i) {
			pulls--
		}
		switch allowed := b.allows(i, sv.reasonToReplace(i)); {
		case pulls < 0, !allowed && sv.global == nil: // only a global service knows its next nodes, and pulls ahead
			return
		case s.awaitsImages(now, sv, c, i):
		case allowed:
			b.spend(i)
			s.kill(now, i)
		default:
			sv.global.blocked = true
		}
	}
}

func (s *Scheduler) replaceUnhealthy(now time.Time, sv *Service, c *census) (killed bool) {
	victims := c.firstToKill(sv, c.failing)
	if sv.global != nil { // a node that always fails must not take every turn
		slices.SortStableFunc(victims, func(a, b *Instance) int { return a.Since.Compare(b.Since) })
	}
	victims = victims[:min(len(victims), c.unhealthyToKill(now, sv))]
	for _, i := range victims {
		if original := c.originalOf(i); original != nil && !slices.Contains(victims, original) {
			original.failedSubstitutes++
			if original.outlastedSubstitutes(now) {
				i = original
			}
		}
		s.killUnhealthy(now, sv, i)
	}
	return len(victims) > 0
}

// killPredecessors kills the instances whose replacements have exited, and reports whether there were any.
func (s *Scheduler) killPredecessors(now time.Time, sv *Service, c *census) (killed bool) {
	for _, exited := range c.exited {
		for _, i := range c.byIndex[exited.Index].all {
			if !i.Dormant && i.Killed.IsZero() && (!exited.Exit.Failed || sv.upToDate(i)) {
				s.kill(now, i)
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
	room := ceiling
	for _, i := range c.stopping {
		if i.Spare && !i.resident() && i.Config != sv.Active.VersionInfo.LastConfigChange {
			room-- // an outdated instance without a slot counts toward the instance limit too
		}
	}
	substitutes := c.substitutesAllowed(sv)
	for _, sl := range c.slots {
		room -= sl.alive
		if sl.current != nil || sv.exited(sl.dormant) || slices.ContainsFunc(sl.all, (*Instance).blocksSlot) {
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
	missing = max(min(sv.Active.Instances-len(c.slots), room-empty), 0)
	return open[:max(min(len(open), room-missing), 0)], missing
}

// blocksSlot reports whether an instance's task must terminate before a new task with the same instance index may
// start.
func (i *Instance) blocksSlot() bool { return !i.Dormant && (i.resident() || i.Restart) }
