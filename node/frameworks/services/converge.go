package services

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/services/instance"
)

// An updater applies statuses to one service and reconciles it, at one time.
type updater struct {
	*Service
	*parts
	now time.Time
}

func (s *Scheduler) updater(now time.Time, sv *Service) updater { return updater{sv, &s.parts, now} }

// converge reconciles a service with its active definition. It kills the instances that can be stopped now, and
// determines which instance indexes need a new task. It works only from the current state and keeps no record of
// progress, so it can be called after any event.
func (u updater) converge() {
	defer u.quarantineOnPanic()
	if u.volume != nil {
		u.convergeVolume()
		return
	}
	u.followVolumes()
	u.open, u.missing, u.steady, u.deferred = nil, 0, false, 0
	u.recheck, u.global, u.canaryIndexes, u.awaitsNodes = time.Time{}, nil, nil, false
	u.recoverer.adoptSightings(u.now, u.Service)
	u.checkDefinition()
	u.recordTenant()
	u.storeLossPolicy()
	u.updateNeverHealthy()
	if u.scope.basis != u.currentBasis() {
		u.scope = scope{}
	}
	u.pruneLayers()
	u.trackModes()
	u.syncRollout()
	u.backups.advance(u.now, u.Service)
	u.releaseIfDeleted()
	if u.App == nil && len(u.Instances) == 0 {
		u.updateWaiting()
		u.removeEnded()
		return
	}
	if u.App == nil && u.Active == nil { // the service's stored definition was unreadable
		for _, i := range u.sortedInstances() {
			u.retire(u.now, i)
		}
		delete(u.changed, u.id)
	}
	u.mover.advance(u.now, u.Service)
	switch {
	case u.Active == nil:
	case u.Active.IsGlobal():
		u.expire()
		u.convergeGlobal()
	case !u.convergeReplicated():
		u.changed[u.id] = true // mark the service so that settle calls converge again
		return
	}
	u.holdMovingSlots()
	if u.Active != nil && u.global == nil && !u.steady && slices.ContainsFunc(inScope(scope{}, u.placed), u.inDoubt) {
		// No event announces that a node responds again.
		u.awaitsNodes, u.recheck = true, driver.Earliest(u.recheck, u.now.Add(agentPollInterval))
	}
	if u.starts() > 0 || u.Rebalancing {
		u.openPorts = u.countOpenPorts()
	}
	if u.inRollout() {
		u.advanceRollout()
	} else if u.inCanary() {
		u.autoPromote()
	}
	u.updateWaiting()
	u.armTimer()
}

// convergeReplicated is the part of converge for a service that is not global. It returns false if it must be repeated.
func (u updater) convergeReplicated() bool {
	u.expire()
	u.findLostSpares()
	if u.inCanary() && !u.canariesAreExtra() {
		u.chooseCanaries(u.sortedInstances())
	}
	c := u.takeCensus(u.now)
	if u.scale(c) || u.deleteVacancies(c) || u.cancelFailedMoves(c) {
		return false
	}
	if u.problem == "" {
		if u.killPredecessors(c) {
			c = u.takeCensus(u.now)
		}
		if u.replace(c) {
			c = u.takeCensus(u.now)
		}
		u.open, u.missing = c.openSlots(u.Service)
		if u.inCanary() {
			u.convergeCanaries(c)
			u.bypassBackoff(u.now)
		}
	}
	u.steady = len(c.outdated)+len(c.failing)+len(c.leaving)+len(c.stopping) == 0 && !u.inCanary() &&
		len(c.slots) <= u.Active.Instances
	u.unready = u.Active.Instances - countInstances(u.ready, c.current) - c.countCutOff() - len(c.exited)
	if u.Rebalancing {
		u.advanceRebalance(c)
	}
	return true
}

// expire handles a service's timeouts: it retries kills, and times out unreachable instances. It also corrects stored
// times that lie in the future because the clock was set back.
func (u updater) expire() {
	if latest := u.now.Add(max(u.Delay, instance.MinLaunchInterval)); u.BackoffUntil.After(latest) {
		u.BackoffUntil = latest
	}
	for _, i := range u.instancesInScope() {
		if i.Unreachable.After(u.now) {
			i.Unreachable = u.now
		}
		u.reportInactive(i)
		switch expunge := i.Unreachable.Add(i.RebootWait).Add(seconds(u.Active.UnreachableStrategy.ExpungeAfter)); {
		case i.Phase() == instance.Dormant:
		case i.Phase() == instance.Stopping && !i.Unreachable.IsZero():
			// The kill cannot be confirmed while the agent is unreachable. The leader delivers the kill if the agent
			// returns.
			u.suspend(i)
		case i.Inactive(u.now, u.Active) && !u.now.Before(expunge) && (i.Spare || u.hasReadyTwin(i)):
			// An instance that has no ready replacement is kept, so that it continues if its agent returns.
			u.deleteInstance(i)
			u.keepIndex(i)
		case i.Phase() != instance.Stopping && i.Spare:
			u.kill(u.now, i)
		case i.Phase() == instance.Stopping && (i.Killed.After(u.now) || !u.now.Before(i.Killed.Add(driver.RetryInterval))):
			u.kill(u.now, i)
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
func (u updater) updateWaiting() {
	if u.starts() == 0 || u.now.Before(u.BackoffUntil) && !u.opensCanary() || u.images.awaitsDigests(u.Service) {
		delete(u.starting, u.id)
		u.since, u.refusals = time.Time{}, nil
	} else if u.starting[u.id] == nil || u.since.After(u.now) {
		u.starting[u.id] = u.Service
		u.since, u.refusals = u.now, map[string]placement.Refusal{}
		u.demand.replace(u.wants, nil) // wanting an agent again revives it
		u.wants = nil
		if u.global == nil {
			u.driver.Revive()
		}
	}
	u.updateDemand()
	for _, sl := range u.open {
		if i := sl.dormant; i != nil && i.Resident() && u.refusals != nil {
			u.refuseVolume(u.now, i, placement.Refusal{})
			u.recoverer.refuseForRecovery(u.now, u.Service, i.Index, i.Agent, i.Host)
		}
	}
}

// armTimer sets a timer for the next time that the service must be reconciled even if no event arrives.
func (u updater) armTimer() {
	u.timers.Stop(u.timer)
	u.timer = nil
	if u.Active == nil {
		return
	}
	var next time.Time
	for _, t := range []time.Time{u.BackoffUntil, u.capacityDeadline(), u.cutOffDeadline(), u.recheck} {
		if t.After(u.now) {
			next = driver.Earliest(next, t)
		}
	}
	for _, i := range inScope(u.scope, u.placed) {
		next = driver.Earliest(next, i.Deadline(u.now, u.Active))
	}
	if !next.IsZero() {
		if delay := u.batchDelay(); delay > 0 && next.Sub(u.now) < delay {
			next = u.now.Add(delay)
		}
		u.timer = u.timers.Schedule(next, func() { u.changed[u.id] = true })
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
			spare--
			if spare < 0 {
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
