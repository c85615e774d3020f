package services

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// starts returns how many tasks the service needs to start, including tasks that are delayed by its backoff.
func (sv *Service) starts() int {
	if sv.global != nil {
		return len(sv.global.waiting)
	}
	return len(sv.open) + sv.missing
}

// hasOpenSlot reports whether one of the open slots satisfies match.
func (sv *Service) hasOpenSlot(match func(*slot) bool) bool {
	if sv.global == nil {
		return slices.ContainsFunc(sv.open, match)
	}
	for _, sl := range sv.global.waiting {
		if match(sl) {
			return true
		}
	}
	return false
}

// firstOpenSlot returns the open slot that is next in turn, or nil.
func (sv *Service) firstOpenSlot() (first *slot) {
	if len(sv.open) > 0 {
		return sv.open[0]
	}
	if sv.global != nil {
		for agent, sl := range sv.global.waiting {
			if first == nil || agent < first.agent {
				first = sl
			}
		}
	}
	return first
}

// updateWaiting adds a service to the set of services that wait for offers, or removes it from that set.
func (u updater) updateWaiting() {
	switch {
	case !u.readyToLaunch():
		u.stopWaiting()
	case u.starting[u.id] == nil, u.since.After(u.now): // the latter if the clock was set back
		u.startWaiting()
	case u.global == nil:
		u.updateShortlist(false)
	}
	u.updateDemand()
	for _, sl := range u.open {
		u.explainResident(sl)
	}
}

// explainResident records why an open slot with volumes waits. Its only possible node may never be offered.
func (u updater) explainResident(sl *slot) {
	if i := sl.dormant; i != nil && i.Resident() && u.refusals != nil {
		u.refuseVolume(u.now, i, placement.Refusal{})
		placer{u.Service, u.parts, u.now, nil}.refuseForHold(i.Index, i.Agent, i.Host)
	}
}

// readyToLaunch reports whether an offer is all that a service lacks to start a task.
func (u updater) readyToLaunch() bool {
	if u.starts() == 0 {
		return false
	}
	if u.now.Before(u.BackoffUntil) && !u.opensCanary() {
		return false
	}
	return !u.images.awaitsDigests(u.Service)
}

func (u updater) startWaiting() {
	u.starting[u.id] = u.Service
	u.since = u.now
	u.refusals = map[string]placement.Refusal{}

	u.demand.Replace(u.wants, nil) // wanting an agent again revives it
	u.wants = nil
	u.dropNodeWants()
	if u.global == nil {
		u.updateShortlist(true)
	}
}

func (u updater) stopWaiting() {
	delete(u.starting, u.id)
	u.since = time.Time{}
	u.refusals = nil
	u.shortlist = shortlist{}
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
	next = driver.Earliest(next, u.scope.backlog.timeouts.Next())
	if !next.IsZero() {
		if delay := u.batchDelay(); delay > 0 && next.Sub(u.now) < delay {
			next = u.now.Add(delay)
		}
		u.timer = u.timers.Schedule(next, func() { u.changed[u.id] = true })
	}
}
