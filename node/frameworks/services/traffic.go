package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/services/errorrate"
)

// This file makes the ingress's requests a part of the trial. Package errorrate compares the versions.

const (
	// warmUpTime is how long an instance's errors are ignored, from its first request on.
	warmUpTime = 3 * time.Second
	// maxSuspicionTime limits how long suspicious traffic delays an update.
	maxSuspicionTime = 2 * time.Minute
	// rejectionUndoDelay lets a waiting command read the cause before an automatic rollback erases it.
	rejectionUndoDelay = 3 * time.Second
)

// TaskTraffic counts the requests that one task has answered or failed through one route of the ingress.
type TaskTraffic struct {
	Service string
	Task    string
	Route   string // definition.Expose.Address

	Requests     int
	ServerErrors int // the requests with a 5xx status
}

// serviceTraffic holds a service's recent requests. It is not stored, so a new leader starts to count again.
type serviceTraffic struct {
	monitors map[string]*errorrate.Monitor // by route
}

// trialTraffic is the state of one attempt to compare a configuration with its predecessor. It is not stored.
type trialTraffic struct {
	firstRequests  map[string]time.Time // by task ID
	failedTask     string               // the last one that had errors
	suspectedSince time.Time            // the first suspicion, or zero
	suspectedUntil time.Time            // when the current suspicion expires unless further requests renew it
}

// A rejection records that a configuration has failed clearly more requests than its predecessor.
type rejection struct {
	Cause string `json:"cause"`
	Task  string `json:"task,omitempty"` // one that had errors
}

// RecordTraffic accepts the requests since the previous call. Call it about once a second while there is traffic.
func (s *Scheduler) RecordTraffic(now time.Time, counts []TaskTraffic) {
	onTrial := map[string]bool{} // by service
	pods := podIndex{}
	for _, c := range counts {
		sv := s.services[c.Service]
		if sv == nil || sv.App == nil || c.Requests <= 0 {
			continue
		}
		i := sv.Instances[c.Task]
		if i == nil && sv.App.Pod != nil {
			i = pods.find(sv, c.Task)
		}
		if i == nil || !sv.countRequests(now, i, c) {
			continue
		}
		if c.ServerErrors > 0 {
			sv.trial.traffic.failedTask = i.TaskIDs()[0]
		}
		onTrial[sv.id] = true
	}

	for _, id := range slices.Sorted(maps.Keys(onTrial)) {
		s.judgeTraffic(now, s.services[id])
	}
	if len(onTrial) > 0 && len(s.changed) > 0 {
		s.Tick(now)
	}
}

// podIndex holds instances by service and instance ID, which is how the ingress knows a pod.
type podIndex map[*Service]map[string]*Instance

func (index podIndex) find(sv *Service, id string) *Instance {
	if index[sv] == nil {
		index[sv] = map[string]*Instance{}
		for _, i := range sv.Instances {
			index[sv][i.ID()] = i
		}
	}
	return index[sv][id]
}

// countRequests adds an instance's requests to the monitor of their route. It reports whether the instance is on trial.
func (sv *Service) countRequests(now time.Time, i *Instance, c TaskTraffic) bool {
	m := sv.monitorOf(c.Route)
	if m == nil {
		return false
	}
	counts := errorrate.Counts{Requests: c.Requests, Errors: min(max(c.ServerErrors, 0), c.Requests)}

	t := sv.openTrial()
	compares := t != nil && t.ComparesTraffic
	if !compares {
		m.Reset()
	}
	if !compares || i.Config != t.Config {
		if !i.Unproven { // a version that has never worked is no standard
			m.AddOld(now, counts)
		}
		return false
	}

	if t.traffic.firstRequests == nil {
		for _, other := range sv.traffic.monitors {
			other.Reset()
		}
	}
	if _, known := t.traffic.firstRequests[i.Task]; !known {
		setKey(&t.traffic.firstRequests, i.Task, now)
	}
	warmsUp := now.Sub(t.traffic.firstRequests[i.Task]).Abs() < warmUpTime
	if counts.Errors > 0 && (warmsUp || i.Phase() != instance.Active) {
		m.AddExcusedErrors(now)
	} else {
		m.AddNew(now, counts)
	}
	return true
}

// recordRollback exempts the configuration that a rollback restores from the comparison. next may be nil.
func (sv *Service) recordRollback(u Update, next *definition.App) {
	if next == nil || sv.App == nil || sameConfig(sv.App, next) {
		return
	}
	sv.restoredConfig = ""
	if len(next.Expose) > 0 && (u.reverts != nil || u.rollsBack(sv.App)) {
		sv.restoredConfig = next.VersionInfo.LastConfigChange
	}
}

// judgesRoute reports whether a route's errors can fail a deployment.
func judgesRoute(e definition.Expose) bool { return e.Listen == 0 && !e.IgnoreErrors }

// monitorOf returns the monitor of a route, or nil if the service has no such route or ignores its errors.
func (sv *Service) monitorOf(route string) *errorrate.Monitor {
	isJudged := func(address string) bool {
		return slices.ContainsFunc(sv.App.Expose, func(e definition.Expose) bool {
			return judgesRoute(e) && e.Address() == address
		})
	}
	if !isJudged(route) {
		return nil
	}
	if sv.traffic.monitors[route] == nil {
		maps.DeleteFunc(sv.traffic.monitors, func(address string, _ *errorrate.Monitor) bool {
			return !isJudged(address)
		})
		setKey(&sv.traffic.monitors, route, &errorrate.Monitor{})
	}
	return sv.traffic.monitors[route]
}

// judgeTraffic rejects or suspects the configuration on trial, or ends a suspicion.
func (s *Scheduler) judgeTraffic(now time.Time, sv *Service) {
	if sv.isRejected() {
		return
	}

	suspicious := false
	for _, e := range sv.App.Expose {
		m := sv.traffic.monitors[e.Address()]
		if m == nil || !judgesRoute(e) {
			continue
		}
		result := m.Compare(now, e.Sticky)
		if result.State == errorrate.Worse {
			s.reject(now, sv, &rejection{Cause: describeErrors(e.Address(), result), Task: sv.trial.traffic.failedTask})
			return
		}
		suspicious = suspicious || result.State == errorrate.Suspicious
	}
	sv.updateSuspicion(now, suspicious)
}

// describeErrors names no version numbers. Scaling and rollbacks give a configuration several, and a Compose project's
// releases have their own.
func describeErrors(route string, r errorrate.Result) string {
	cause := fmt.Sprintf("the new version answered %d of %d requests to %s with 5xx, and the old one %d of %d",
		r.New.Errors, r.New.Requests, route, r.Old.Errors, r.Old.Requests)
	if r.Sequential {
		cause += " in its last minute"
	}
	return cause
}

func (sv *Service) updateSuspicion(now time.Time, suspicious bool) {
	t := &sv.trial.traffic
	wasSuspected := sv.isSuspected(now)
	if suspicious && t.suspectedSince.IsZero() {
		t.suspectedSince = now
	}

	t.suspectedUntil = time.Time{}
	if suspicious {
		left := maxSuspicionTime - now.Sub(t.suspectedSince).Abs()
		t.suspectedUntil = now.Add(min(left, errorrate.IdleTime))
	}

	if sv.isSuspected(now) == wasSuspected {
		return
	}
	if !wasSuspected {
		sv.revokeProofs()
	}
	sv.changed[sv.id] = true
}

// isSuspected reports whether the configuration on trial must be observed for longer, because of its errors.
func (sv *Service) isSuspected(now time.Time) bool {
	t := sv.openTrial()
	if t == nil {
		return false
	}
	left := t.traffic.suspectedUntil.Sub(now) // more than IdleTime if the clock was set back
	return left > 0 && left <= errorrate.IdleTime
}

// isRejected reports whether the configuration on trial has failed because of its errors.
func (sv *Service) isRejected() bool {
	t := sv.openTrial()
	return t != nil && t.Rejection != nil
}

// servesRejected reports whether an instance would count toward the floor, had its configuration not been rejected.
func (sv *Service) servesRejected(i *Instance) bool {
	return i.Unproven && i.Config == sv.rejectedConfig && sv.confirmedReady(i)
}

// outlivesRejection reports whether an old instance keeps running, because its successor would be a rejected one.
func (sv *Service) outlivesRejection(i *Instance) bool {
	return sv.isRejected() && i.Config != sv.trial.Config && !sv.upToDate(i) && sv.ready(i)
}

// revokeProofs makes the present and future instances on trial Unproven, so that they replace no further old ones.
func (sv *Service) revokeProofs() {
	if !sv.trial.Observe {
		sv.trial.Observe = true
		sv.store()
	}
	for _, i := range sv.sortedInstances() {
		if i.Config == sv.trial.Config && i.Phase() == instance.Active && !i.Unproven {
			i.Unproven = true
			sv.storeInstance(i)
		}
	}
}

// reject fails the trial. Unlike a crash, that does not end by itself, so an automatic rollback need not wait.
func (s *Scheduler) reject(now time.Time, sv *Service, r *rejection) {
	sv.trial.Rejection = r
	sv.rejectedConfig = sv.trial.Config
	sv.revokeProofs()
	sv.store()
	s.changed[sv.id] = true

	if d := sv.deployment; d != nil && !d.Undo.IsZero() {
		d.Undo = now.Add(rejectionUndoDelay)
		s.write(deploymentKeys+d.ID, d)
		s.armUndo(d, d.Undo)
	}
}

// clearRejection starts another attempt, which also observes the instances that have kept running again.
func (sv *Service) clearRejection() {
	sv.trial.Rejection = nil
	sv.rejectedConfig = ""
	sv.trial.traffic = trialTraffic{}
	sv.store()
	for _, i := range sv.Instances {
		if i.Unproven {
			i.ReadySince = time.Time{}
		}
	}
}

// rejectedIn returns a rejected service of a deployment's current step, or nil.
func (s *Scheduler) rejectedIn(d *Deployment) *Service {
	for _, sv := range s.updatedIn(d.Steps[d.Current]) {
		if sv.isRejected() {
			return sv
		}
	}
	return nil
}

// stopRejected takes a rejected configuration of a replicated service out of service, as far as the old instances fill
// the floor. That leaves the same instances as a version that crashes. Instances with volumes keep running, because
// others cannot replace them.
func (u updater) stopRejected() {
	if !u.isRejected() || u.Active.IsResident() {
		return
	}

	var older, rejected []*Instance
	for _, i := range u.sortedInstances() {
		if i.Config != u.trial.Config {
			older = append(older, i)
		} else if i.Phase() == instance.Active && !i.CutOff() {
			rejected = append(rejected, i)
		}
	}
	floor, _ := bounds(u.Active)
	floor = max(floor, 1)

	slices.SortStableFunc(rejected, u.compareValue)
	needed := max(floor-countInstances(u.coversStop, older), 0)
	for _, i := range rejected[:max(len(rejected)-needed, 0)] {
		u.kill(u.now, i)
		u.changed[u.id] = true
	}

	if u.inCanary() { // the other slots get the old version
		u.open = slices.DeleteFunc(u.open, func(sl *slot) bool { return sl.canary })
		return
	}
	starts := max(floor-countInstances(u.available, older)-len(rejected), 0)
	u.open = u.open[:min(len(u.open), starts)]
	u.missing = min(u.missing, starts-len(u.open))
}
