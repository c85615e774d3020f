package services

import (
	"slices"
	"time"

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
	sv.updateNeverHealthy()
	if sv.scope.basis != s.currentBasis(sv) {
		sv.scope = scope{}
	}
	s.pruneLayers(sv)
	s.trackModes(sv)
	s.syncRollout(sv)
	sv.unresponsive = s.unresponsiveFor(sv)
	for agent := range sv.unresponsive {
		sv.scope.add(agent)
	}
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
		if s.replace(now, sv, c) {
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
	for _, i := range sv.instancesInScope() {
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
		case i.Inactive(now, sv.Active) && !now.Before(expunge) && (i.Spare || sv.hasReadyTwin(i)):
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

// hasReadyTwin reports whether a ready instance has the same index as i.
func (sv *Service) hasReadyTwin(i *Instance) bool {
	return slices.ContainsFunc(sv.placed.atIndex[i.Index], func(o *Instance) bool { return !o.Spare && sv.ready(o) })
}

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
		s.demand.replace(sv.wants, nil) // wanting an agent again revives it
		sv.wants = nil
		if sv.global == nil {
			s.driver.Revive()
		}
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
	for _, i := range inScope(sv.scope, sv.placed) {
		next = driver.Earliest(next, i.deadline(now, sv.Active))
	}
	if !next.IsZero() {
		if delay := sv.batchDelay(); delay > 0 && next.Sub(now) < delay {
			next = now.Add(delay)
		}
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
