package services

import (
	"cmp"
	"math"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// converge reconciles a service with its active definition. It kills the instances that can be stopped now, and
// determines which instance indexes need a new task. It works only from the current state and keeps no record of
// progress, so it can be called after any event.
func (s *Scheduler) converge(now time.Time, sv *Service) {
	defer s.quarantineOnPanic(sv)
	sv.open, sv.missing, sv.steady, sv.deferred = nil, 0, false, 0
	sv.recheck, sv.global, sv.canaryIndexes = time.Time{}, nil, nil
	s.adoptSightings(now, sv)
	s.checkDefinition(sv)
	s.recordTenant(sv)
	s.pruneLayers(sv)
	sv.updateNeverHealthy()
	s.trackModes(sv)
	s.syncRollout(sv)
	sv.unresponsive = s.unresponsiveFor(sv)
	s.scheduleBackups(now, sv)
	if s.releaseIfDeleted(sv); sv.App == nil && len(sv.Instances) == 0 {
		s.updateWaiting(now, sv)
		s.removeEnded(sv)
		return
	}
	if sv.App == nil && sv.Active == nil { // the service's stored definition was unreadable
		for _, i := range sv.sortedInstances() {
			s.retire(now, sv, i)
		}
		delete(s.changed, sv.id)
	}
	s.advanceMoves(now, sv)
	switch {
	case sv.Active == nil:
	case sv.Active.IsGlobal():
		s.expire(now, sv)
		s.convergeGlobal(now, sv)
	case !s.convergeReplicated(now, sv):
		s.changed[sv.id] = true // mark the service so that settle calls converge again
		return
	}
	sv.holdMovingSlots()
	sv.openPorts = sv.countOpenPorts()
	if sv.inRollout() {
		s.advanceRollout(now, sv)
	} else if sv.inCanary() {
		s.autoPromote(now, sv)
	}
	s.updateWaiting(now, sv)
	s.armTimer(now, sv)
}

// convergeReplicated is the part of converge for a service that is not global. It returns false if it must be repeated.
func (s *Scheduler) convergeReplicated(now time.Time, sv *Service) bool {
	s.expire(now, sv)
	if sv.inCanary() && !sv.canariesAreExtra() {
		sv.chooseCanaries(sv.sortedInstances())
	}
	c := sv.takeCensus(now)
	if s.scale(now, sv, c) || s.deleteVacancies(sv, c) || s.cancelFailedMoves(sv, c) {
		return false
	}
	if sv.problem == "" {
		if s.killPredecessors(now, sv, c) {
			c = sv.takeCensus(now)
		}
		if s.killReplaced(now, sv, c) {
			c = sv.takeCensus(now)
		}
		if sv.open, sv.missing = c.openSlots(sv); sv.inCanary() {
			s.convergeCanaries(now, sv, c)
			sv.bypassBackoff(now)
		}
	}
	sv.steady = len(c.outdated)+len(c.failing)+len(c.leaving)+len(c.stopping) == 0 && !sv.inCanary()
	sv.unready = sv.Active.Instances - sv.countReady(c.current) - c.countCutOff() - len(c.exited)
	if sv.Rebalancing {
		s.advanceRebalance(now, sv, c)
	}
	return true
}

// expire handles a service's timeouts: it retries kills, and times out unreachable instances. It also corrects stored
// times that lie in the future because the clock was set back.
func (s *Scheduler) expire(now time.Time, sv *Service) {
	if latest := now.Add(max(sv.Delay, minLaunchInterval)); sv.BackoffUntil.After(latest) {
		sv.BackoffUntil = latest
	}
	instances := sv.sortedInstances()
	for n, i := range instances {
		if i.Unreachable.After(now) {
			i.Unreachable = now
		}
		s.reportInactive(now, sv, i)
		switch expunge := i.Unreachable.Add(i.RebootWait).Add(seconds(sv.Active.UnreachableStrategy.ExpungeAfter)); {
		case i.Dormant:
		case !i.Killed.IsZero() && !i.Unreachable.IsZero():
			// The kill cannot be confirmed while the agent is unreachable. The leader delivers the kill if the agent
			// returns.
			s.suspend(sv, i)
		case i.Inactive(now, sv.Active) && !now.Before(expunge) && (i.Spare || sv.hasReadyTwin(instances, n)):
			// An instance that has no ready replacement is kept, so that it continues if its agent returns.
			s.deleteInstance(sv, i)
			s.keepIndex(sv, i)
		case i.Killed.IsZero() && i.Spare:
			s.kill(now, i)
		case !i.Killed.IsZero() && (i.Killed.After(now) || !now.Before(i.Killed.Add(driver.RetryInterval))):
			s.kill(now, i)
		}
	}
}

// hasReadyTwin reports whether a ready instance has the same index as the n-th one. The list is sorted by index.
func (sv *Service) hasReadyTwin(sorted []*Instance, n int) bool {
	index := sorted[n].Index
	for n > 0 && sorted[n-1].Index == index {
		n--
	}
	for ; n < len(sorted) && sorted[n].Index == index; n++ {
		if !sorted[n].Spare && sv.ready(sorted[n]) {
			return true
		}
	}
	return false
}

// bounds returns how many instances must stay ready while some are replaced, and how many may exist.
// Marathon: core/deployment/impl/TaskReplaceActor, computeRestartStrategy.
func bounds(a *app.App) (floor, ceiling int) {
	n := float64(a.Instances)
	floor = int(math.Ceil(n*a.UpgradeStrategy.MinimumHealthCapacity - 1e-9))
	ceiling = int(math.Floor(n*(1+a.UpgradeStrategy.MaximumOverCapacity) + 1e-9))
	if a.IsResident() || a.ExclusiveCSI() { // only one task at a time can use a volume
		return max(min(floor, a.Instances-1), 0), a.Instances
	}
	// Allow at least one instance more than the minimum, or no instance could ever be replaced.
	return floor, max(ceiling, floor+1)
}

// killReplaced kills instances that are outdated, unhealthy or moving to another agent. It stops at the minimum number
// of ready instances, and reports whether it killed any instance.
func (s *Scheduler) killReplaced(now time.Time, sv *Service, c *census) (killed bool) {
	floor := c.floor(sv)
	keep := max(floor-sv.countReady(c.current, c.leaving), 0)
	for _, i := range s.stoppable(now, sv, c, len(c.outdated)-keep) {
		s.kill(now, i)
		killed = true
	}
	spare := sv.countReady(c.current, c.leaving, c.outdated) - floor
	for _, i := range c.firstToKill(sv, c.leaving, len(c.leaving)) {
		if ready := sv.ready(i); c.mayLeave(now, sv, i) && (!ready || spare > 0) && !s.delaysDrain(now, sv, c, i) {
			if ready {
				spare--
			}
			s.kill(now, i)
			killed = true
		}
	}
	if killed && len(c.failing) > 0 {
		c = sv.takeCensus(now)
	}
	victims := c.firstToKill(sv, c.failing, c.unhealthyToKill(now, sv))
	for _, i := range victims {
		if original := c.originalOf(i); original != nil && !slices.Contains(victims, original) {
			if original.failedSubstitutes++; original.outlastedSubstitutes(now) {
				i = original
			}
		}
		s.killUnhealthy(now, sv, i)
		killed = true
	}
	return killed
}

// delaysDrain reports whether an instance without a ready replacement must keep running on its draining agent, because
// other tasks need it to leave. The drain's deadline still applies.
func (s *Scheduler) delaysDrain(now time.Time, sv *Service, c *census, i *Instance) bool {
	if replacement := c.byIndex[i.Index].current; replacement != nil && sv.ready(replacement) ||
		i.evacuation != driver.Drain || s.policy.DelaysDrain == nil || !s.policy.DelaysDrain(sv.id, i.Agent) {
		return false
	}
	sv.recheck = driver.Earliest(sv.recheck, now.Add(agentPollInterval))
	return true
}

// mayLeave reports whether an instance that is moving to another agent can be killed. It does not consider the minimum
// number of ready instances.
//
// A moving instance normally keeps running until its replacement is ready. It is killed earlier if it cannot run
// together with the replacement, or if its agent is being drained and there is no capacity for the replacement.
func (c *census) mayLeave(now time.Time, sv *Service, i *Instance) bool {
	if replacement := c.byIndex[i.Index].current; replacement != nil {
		return sv.ready(replacement) || !sv.ready(i)
	}
	// If the replacement is also on a draining node, kill one of the two instances. Otherwise a third instance could
	// not be started.
	if slices.ContainsFunc(c.byIndex[i.Index].all, func(other *Instance) bool { return other != i && sv.ready(other) }) {
		return true
	}
	_, ceiling := bounds(sv.Active)
	return ceiling <= sv.Active.Instances || i.evacuation == driver.Drain && sv.outOfCapacity(now)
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

// starts returns how many tasks the service needs to start, including tasks that are delayed by its backoff.
func (sv *Service) starts() int { return len(sv.open) + sv.missing }

// updateWaiting adds a service to the set of services that wait for offers, or removes it from that set.
func (s *Scheduler) updateWaiting(now time.Time, sv *Service) {
	if sv.starts() == 0 || now.Before(sv.BackoffUntil) && !sv.opensCanary() || s.awaitsDigests(sv) {
		delete(s.starting, sv.id)
		sv.since, sv.refusals = time.Time{}, nil
	} else if s.starting[sv.id] == nil || sv.since.After(now) {
		s.starting[sv.id] = sv
		sv.since, sv.refusals = now, map[string]placement.Refusal{}
		s.driver.Revive()
	}
	s.updateDemand(sv)
	for _, sl := range sv.open {
		if i := sl.dormant; i != nil && i.resident() && sv.refusals != nil {
			sv.refuseVolume(now, i, placement.Refusal{})
			s.refuseForRecovery(now, sv, i.Index, i.Agent, i.Host)
		}
	}
}

// armTimer sets a timer for the next time that the service must be reconciled even if no event arrives.
func (s *Scheduler) armTimer(now time.Time, sv *Service) {
	s.timers.Stop(sv.timer)
	if sv.timer = nil; sv.Active == nil {
		return
	}
	var next time.Time
	for _, t := range []time.Time{sv.BackoffUntil, sv.capacityDeadline(), sv.cutOffDeadline(), sv.recheck} {
		if t.After(now) {
			next = driver.Earliest(next, t)
		}
	}
	for _, i := range sv.Instances {
		next = driver.Earliest(next, i.deadline(now, sv.Active))
	}
	if !next.IsZero() {
		sv.timer = s.timers.Schedule(next, func() { s.changed[sv.id] = true })
	}
}

// settled reports whether a service matches its active definition. It does if every instance index has a ready,
// up-to-date instance, and there are no other instances. An instance that is only waiting to move to another agent
// counts as up to date.
func (sv *Service) settled(now time.Time) bool {
	if sv.Active != nil && sv.Active.IsGlobal() {
		return sv.global != nil && sv.global.settledFor == sv.Active
	}
	if sv.Active == nil || len(sv.Instances) < sv.Active.Instances {
		return false
	}
	spare := len(sv.Instances) - sv.Active.Instances
	for _, i := range sv.Instances { // avoids a census for each status update of a large rollout
		if !sv.readyOrExited(i) {
			if spare--; spare < 0 {
				return false
			}
		}
	}
	c := sv.takeCensus(now)
	if len(c.outdated)+len(c.failing)+len(c.stopping) > 0 || len(c.slots) != sv.Active.Instances {
		return false
	}
	return !slices.ContainsFunc(c.slots, func(sl *slot) bool { return !slices.ContainsFunc(sl.all, sv.readyOrExited) })
}
