package projects

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/offers/extension/composelabel"
)

const (
	// settleTime is how long a new container without a health check must run to count as ready.
	settleTime = 3 * time.Second
	// startGrace is how long a step waits for all containers of a global service. Some nodes may be offline or full.
	startGrace = 20 * time.Second
	// offerGrace is how long a wait for offers goes unmentioned, because most starts have a short one.
	offerGrace = 2 * time.Second

	// maxFailures is the number of failed containers after which a service counts as failed.
	maxFailures = 3
	// dependencyGrace is how long a service with dependencies may fail. Many exit until their database has started.
	dependencyGrace = 30 * time.Second

	// placementGrace is how long work may be unplaceable. Nodes that have just started make their offers late.
	placementGrace = 10 * time.Second
	// capacityWait is how long work may wait for free resources, and dataWait how long for nodes or volumes.
	capacityWait = time.Minute
	dataWait     = 10 * time.Minute
)

// Failure tells why an operation or one of its steps has failed.
type Failure struct {
	Name   string `json:"name,omitempty"` // of the service or job
	Reason string `json:"reason"`
	Task   string `json:"taskId,omitempty"` // the task whose output may explain it
}

func (f *Failure) String() string {
	if f.Name == "" {
		return f.Reason
	}
	return f.Name + " failed: " + f.Reason
}

// watch is what this leader has seen of a step. A new leader observes all periods again.
type watch struct {
	phase     phase
	status    string
	statuses  map[string]bool // all that it has had
	rejection string          // why the step's actions were rejected
	isUpdate  bool            // it replaces running containers
	inWaves   bool
	isResting bool   // its waves wait for a user or a time
	stall     string // why its waves cannot continue

	since      time.Time // of the first observation
	isSlow     bool      // it has taken longer than offerGrace
	wasPending bool
	wasReady   bool
	rolled     bool // it has been restarted for new placement constraints

	failures    int
	lastFailure string // task ID

	firstFailure, runningSince, waitingSince, unplaceableSince time.Time
	unhealthySince                                             map[string]time.Time // by task ID
}

// recordStatus reports whether the status is new. A service whose containers keep being replaced repeats its statuses.
func (w *watch) recordStatus() bool {
	isNew := !w.statuses[w.status]
	w.statuses = orEmpty(w.statuses)
	w.statuses[w.status] = true
	return isNew
}

// sinceOr returns since when a condition has held, given the result of the previous observation.
func sinceOr(holds bool, since, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return cmp.Or(since, now)
}

func elapsed(since, now time.Time) time.Duration { return now.Sub(cmp.Or(since, now)) }

// begin notes the failures that precede a step.
func (w *watch) begin(s *step, sv *Service) {
	if sv == nil || sv.LastFailure == nil {
		return
	}
	w.lastFailure = sv.LastFailure.Task
	if s.Verb == deploy && s.Definition == nil && sv.Started < sv.App.Instances { // it gets one more attempt
		w.failures = maxFailures - 1
	}
}

// observeService updates the phase and the status of a service that is starting. While isPatient returns true, the
// time in which it must become healthy does not pass.
func (w *watch) observeService(now time.Time, s *step, at progress, sv *Service, isPatient func() bool) *Failure {
	w.status = sv.Progress
	w.isUpdate = at.Config != "" && at.Config != sv.App.VersionInfo.LastConfigChange
	if s.Verb == start && sv.hasTaskUpTo(at.Mark) {
		w.phase = pending
		return w.findSurvivor(now, sv)
	}

	if e := sv.Exits.Failure(); e != nil && s.Until != started {
		return &Failure{Reason: fmt.Sprintf("%s (on %s)", e.Message, e.Host), Task: e.Task}
	}
	if len(sv.Exits) >= max(sv.App.Instances, 1) && !sv.isDeploying() {
		w.phase = ready
		w.status = "exited with status 0"
		return nil
	}

	w.countFailures(now, sv)
	w.updatePhase(now, s, at, sv)
	w.describe(now, s, at, sv)
	if w.phase >= held {
		return nil
	}
	return w.findFailure(now, s, sv, isPatient)
}

// findSurvivor fails a restart whose kill has not reached a container, as after an election.
func (w *watch) findSurvivor(now time.Time, sv *Service) *Failure {
	limit := dataWait
	if grace := sv.App.KillGracePeriod; grace != nil {
		limit += definition.Duration(*grace)
	}
	if elapsed(w.since, now) < limit {
		return nil
	}
	return &Failure{Reason: fmt.Sprintf("a container has not stopped after %v: restart it again", limit)}
}

// isDeploying reports whether the scheduler is still changing the service, and not only others of the same deployment.
func (sv *Service) isDeploying() bool {
	isStable := sv.Verdict != nil && sv.Verdict.State == services.VerdictStable
	return sv.Changing && !(sv.RolledOut && isStable)
}

func (w *watch) countFailures(now time.Time, sv *Service) {
	if f := sv.LastFailure; f != nil && f.Task != w.lastFailure {
		w.lastFailure = f.Task
		w.failures++
		w.firstFailure = cmp.Or(w.firstFailure, now)
		w.runningSince = time.Time{}
	}
	w.runningSince = sinceOr(sv.Started > 0, w.runningSince, now)
}

func (w *watch) updatePhase(now time.Time, s *step, at progress, sv *Service) {
	a := sv.App
	wanted := a.Instances - len(sv.Exits)
	hasDeployment := s.Verb == deploy && at.Mark == ""
	if a.IsGlobal() && (hasDeployment || elapsed(w.since, now) >= startGrace) { // some nodes may be offline
		wanted = min(wanted, 1)
	}

	isUntouched := s.Definition == nil && at.Mark == "" && w.failures == 0
	isSettled := wanted == 0 || len(a.HealthChecks) > 0 || isUntouched || elapsed(w.runningSince, now) >= settleTime
	isDeployed := !sv.isDeploying() && !sv.Verdict.Pending() && !sv.Verdict.Failed()
	switch {
	case sv.Canary != nil && sv.Canary.Promotable && !a.UpgradeStrategy.AutoPromote:
		w.phase = held
	case sv.Ready >= wanted && isDeployed && isSettled:
		w.phase = ready
	case a.IsGlobal() && a.Instances == 0 && sv.Changing: // the scheduler has yet to count its nodes
		w.phase = pending
	case sv.Ready >= wanted:
		w.phase = healthy
	case sv.Started >= wanted:
		w.phase = started
	default:
		w.phase = pending
	}
}

// describe completes the status.
func (w *watch) describe(now time.Time, s *step, at progress, sv *Service) {
	w.waitingSince = sinceOr(sv.Wait != "", w.waitingSince, now)
	w.wasPending = w.wasPending || w.phase < ready
	w.wasReady = w.wasReady || w.phase == ready
	w.inWaves = sv.Canary != nil && sv.Canary.Rollout != nil
	w.isResting = w.inWaves && !sv.Canary.ShouldAdvance()
	w.stall = ""
	if w.inWaves {
		state := sv.Canary.Rollout.State
		if state == services.RolloutStopped || state == services.RolloutBlocked {
			w.stall = sv.Canary.Message
		}
	}

	switch {
	case w.phase == held && !w.inWaves:
		w.status = fmt.Sprintf("the canary is ready: run `muster service promote %s`, or `muster compose -p %s cancel`",
			s.ID, sv.App.Labels[composelabel.Project])
	case w.phase < started && elapsed(w.waitingSince, now) >= offerGrace:
		w.status += "; " + sv.Wait
	case !w.wasPending && s.Definition == nil && at.Mark == "":
		w.status = "unchanged"
	}
}

// findFailure follows the scheduler's verdict. There is none for an unchanged service that has become unhealthy or has
// lost its node since its last deployment.
func (w *watch) findFailure(now time.Time, s *step, sv *Service, isPatient func() bool) *Failure {
	switch v := sv.Verdict; {
	case sv.Quarantine != "":
		return &Failure{Reason: sv.Quarantine}
	case v.Failed() && v.Kind == services.FailureUnhealthy:
		return w.findUnhealthy(now, s, sv, isPatient)
	case v.HasSpecificRemedy():
		return &Failure{Reason: v.Cause + "; " + v.Remedy}
	case v.Failed():
		return &Failure{Reason: v.Cause, Task: v.Task}
	case v.Pending() && sv.App.IsGlobal(): // only the scheduler knows which nodes were broken before
		return nil
	case v.Pending():
		return w.findUnhealthy(now, s, sv, isPatient)
	}

	w.unplaceableSince = sinceOr(sv.Unplaceable, w.unplaceableSince, now)
	if elapsed(w.unplaceableSince, now) >= placementGrace {
		return &Failure{Reason: sv.Wait}
	}
	limit := capacityWait
	if HasData(sv.App.Labels, sv.App.IsResident()) {
		limit = dataWait
	}
	if s.Definition == nil && elapsed(w.waitingSince, now) >= limit {
		return &Failure{Reason: fmt.Sprintf("not started after %v: %s", limit, sv.Wait)}
	}
	awaitsDependencies := len(s.Gates) > 0 && elapsed(w.firstFailure, now) < dependencyGrace
	if w.failures >= maxFailures && sv.LastFailure != nil && sv.Started == 0 && !awaitsDependencies {
		return new(*sv.LastFailure)
	}
	return w.findUnhealthy(now, s, sv, isPatient)
}

// findUnhealthy applies Docker's limit for becoming healthy.
func (w *watch) findUnhealthy(now time.Time, s *step, sv *Service, isPatient func() bool) *Failure {
	earlier := w.unhealthySince
	w.unhealthySince = map[string]time.Time{}
	if !slices.ContainsFunc(sv.Tasks, func(t Task) bool { return t.Unhealthy }) || isPatient() {
		return nil
	}

	limit := services.HealthyWithin(sv.App)
	if s.HealthyWithin > 0 {
		limit = max(s.HealthyWithin, services.MinHealthyWithin)
	}
	for _, t := range sv.Tasks {
		w.unhealthySince[t.ID] = sinceOr(t.Unhealthy, earlier[t.ID], now)
		if elapsed(w.unhealthySince[t.ID], now) >= limit {
			return &Failure{Reason: fmt.Sprintf("not healthy after %v: %s", limit, t.Cause), Task: t.ID}
		}
	}
	return nil
}

// observeRun updates the phase and the status of a job that has been started.
func (w *watch) observeRun(now time.Time, at progress, j *Job) *Failure {
	switch {
	case len(j.Active) > 0:
		w.wasPending = true
		return w.observeActiveRun(now, j, j.Active[0])
	case j.Last == nil:
		return &Failure{Reason: "it was replaced by another command"}
	case !j.Last.Succeeded:
		w.status = "failed: " + j.Last.Message
		return &Failure{Reason: j.Last.Message, Task: j.Last.Task}
	}

	w.phase = ready
	w.status = "completed"
	if !w.wasPending && j.Last.ID == at.Mark {
		w.status = "unchanged"
	}
	return nil
}

// observeActiveRun fails a run that finds no node, as the scheduler does with a service. It would otherwise start at
// some later time, when nobody expects it.
func (w *watch) observeActiveRun(now time.Time, j *Job, r Run) *Failure {
	w.waitingSince = sinceOr(r.Task == "", w.waitingSince, now)
	w.unplaceableSince = sinceOr(r.Obstacle.Final(), w.unplaceableSince, now)
	if r.Running {
		w.phase = started
		w.status = "running"
	}
	if r.Message != "" && elapsed(w.waitingSince, now) >= offerGrace {
		w.status = "waiting: " + r.Message
	}

	limit := capacityWait
	if r.Obstacle != nil || HasData(j.Labels, false) {
		limit = dataWait
	}
	switch {
	case elapsed(w.unplaceableSince, now) >= placementGrace:
		return &Failure{Reason: r.Obstacle.String()}
	case elapsed(w.waitingSince, now) >= limit:
		cause := cmp.Or(r.Message, "no node has accepted it")
		return &Failure{Reason: fmt.Sprintf("not started after %v: %s", limit, cause)}
	}
	return nil
}

// isFailing reports whether a service has instances that should run, but visibly do not work.
func (sv *Service) isFailing() bool {
	isUnhealthy := slices.ContainsFunc(sv.Tasks, func(t Task) bool { return t.Unhealthy })
	hasCause := isUnhealthy || sv.LastFailure != nil || sv.Wait != "" || sv.Quarantine != ""
	return hasCause && sv.Serving < sv.App.Instances
}
