package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/secrets/catalog"
)

// Verdict is the result of a service's last deployment. The scheduler keeps trying after a failure other than
// FailureErrors, so a failed verdict can still become stable.
type Verdict struct {
	State VerdictState `json:"state"`

	Observing bool `json:"observing,omitempty"` // an instance is ready, but has not proven stable yet
	RollsBack bool `json:"rollsBack,omitempty"` // the deployment is rolled back if it misses its deadline

	// These describe a failure.
	Kind   FailureKind `json:"kind,omitempty"`
	Cause  string      `json:"cause,omitempty"`
	Remedy string      `json:"remedy,omitempty"`
	Task   string      `json:"taskId,omitempty"` // the task whose output may explain it
}

// VerdictState tells whether a deployment has succeeded.
type VerdictState string

// The states of a Verdict.
const (
	VerdictPending VerdictState = "pending"
	VerdictStable  VerdictState = "stable"
	VerdictFailed  VerdictState = "failed"
)

// FailureKind classifies the cause of a failed Verdict.
type FailureKind string

// The kinds of failures.
const (
	FailureCrashing    FailureKind = "crashing" // tasks exit, or fail to start
	FailureUnhealthy   FailureKind = "unhealthy"
	FailurePull        FailureKind = "pull"
	FailureUnplaceable FailureKind = "unplaceable" // an idle cluster could not run an instance either
	FailureNoCapacity  FailureKind = "no-capacity"
	FailureSelfBlocked FailureKind = "self-blocked"
	FailureBackupStore FailureKind = "backup-store" // a new volume waits until backup.to can be read
	FailureStalled     FailureKind = "stalled"
	FailureErrors      FailureKind = "errors" // it answers clearly more requests with 5xx than its predecessor
)

const (
	// maxAttempts is the number of consecutive failed starts or pulls after which a deployment has failed.
	maxAttempts = 3
	// maxReadyTimeFactor limits how far failures extend min_ready_time.
	maxReadyTimeFactor = 4
	// settleTime is how long a first deployment without checks must run to succeed.
	settleTime = 3 * time.Second
	// dependencyGrace is how long a service with dependencies may fail. Many exit until their database has started.
	dependencyGrace = 30 * time.Second
	// MinHealthyWithin is the least time that an instance gets to become healthy.
	MinHealthyWithin = 30 * time.Second
	// placementGrace is long enough for each node with free resources to be offered, even one that has just started.
	placementGrace = 10 * time.Second
	// progressDeadline limits the waits that have no shorter limit.
	progressDeadline = 10 * time.Minute
)

// Failed reports whether the deployment has failed. v may be nil.
func (v *Verdict) Failed() bool { return v != nil && v.State == VerdictFailed }

// Rejected reports whether the deployment has failed because of its errors. v may be nil.
func (v *Verdict) Rejected() bool { return v.Failed() && v.Kind == FailureErrors }

// HasSpecificRemedy reports whether a failure has a better remedy than deploying a fix. v may be nil.
func (v *Verdict) HasSpecificRemedy() bool {
	return v.Failed() && (v.Kind == FailureSelfBlocked || v.Kind == FailureUnplaceable || v.Kind == FailureBackupStore)
}

// Pending reports whether the deployment has no result yet. v may be nil.
func (v *Verdict) Pending() bool { return v != nil && v.State == VerdictPending }

// verdict returns nil if the latest definition has had no trial, or is quarantined. obstacle may be nil.
func (sv *Service) verdict(now time.Time, obstacle *placement.Obstacle) *Verdict {
	t := sv.currentTrial()
	if t == nil || sv.problem != "" {
		return nil
	}
	if !t.Finished.IsZero() {
		if sv.neverHealthy { // its checks are no evidence either way
			return nil
		}

		left := t.settles.Sub(now) // more than settleTime if the clock was set back
		if left > 0 && left <= settleTime && len(sv.exits()) == 0 {
			return &Verdict{State: VerdictPending}
		}
		return &Verdict{State: VerdictStable}
	}

	var instances []*Instance
	for _, i := range sv.Instances {
		hasResult := i.Running() || i.Healthy != nil
		if i.Config != t.Config || i.Phase() != instance.Active || !hasResult || sv.stable(i) {
			continue
		}
		if !i.CutOff() && !sv.wasBroken(i.Agent) && !sv.rolloutSkips(i.Agent) {
			instances = append(instances, i)
		}
	}
	sortByIndex(instances)
	v := &Verdict{State: VerdictPending}
	if failure := sv.findFailure(now, instances, obstacle); failure != nil {
		v = failure
		v.State = VerdictFailed
		v.Remedy = cmp.Or(v.Remedy, sv.redeployAdvice())
	}
	v.Observing = slices.ContainsFunc(instances, func(i *Instance) bool { return i.Unproven && sv.ready(i) })
	v.Observing = v.Observing && t.Rejection == nil
	v.RollsBack = sv.deployment != nil && !sv.deployment.Undo.IsZero()
	return v
}

// findFailure returns why an open trial has failed, or nil. instances are those on trial that have started, and are
// not stable.
func (sv *Service) findFailure(now time.Time, instances []*Instance, obstacle *placement.Obstacle) *Verdict {
	if r := sv.trial.Rejection; r != nil {
		return &Verdict{Kind: FailureErrors, Cause: r.Cause, Task: r.Task}
	}
	if sv.inRollout() { // RolloutStatus tells when waves stop
		return nil
	}
	if e := sv.failedExit(); e != nil {
		cause := fmt.Sprintf("an instance failed on %s: %s", e.Host, e.Message)
		return &Verdict{Kind: FailureCrashing, Cause: cause, Task: e.Task}
	}

	t := sv.trial
	if f := t.Failure; t.Attempts >= maxAttempts && (!t.HasDependencies || f.Time.Sub(t.FailingSince) >= dependencyGrace) {
		cause := fmt.Sprintf("instances keep failing; last failure on %s: %s", f.Host, cmp.Or(f.Message, f.State))
		return &Verdict{Kind: FailureCrashing, Cause: cause, Task: f.Task}
	}
	if sv.pullFailures() >= maxAttempts && len(sv.lookups) == 0 {
		return &Verdict{Kind: FailurePull, Cause: sv.describePulls()}
	}

	if sv.lastSettled.IsZero() { // the remaining failures are timeouts, and this leader has not observed anything yet
		return nil
	}
	limit := HealthyWithin(sv.App)
	for _, i := range instances {
		if since := unhealthySince(i); !since.IsZero() && now.Sub(since) >= limit && !sv.ready(i) {
			cause := fmt.Sprintf("not healthy after %v on %s: %s", limit, i.Host, cmp.Or(i.Cause, "its check fails"))
			return &Verdict{Kind: FailureUnhealthy, Cause: cause, Task: failingTask(i)}
		}
	}
	return sv.findEndlessWait(now, instances, obstacle)
}

// findEndlessWait is the part of findFailure for a deployment in which nothing happens.
func (sv *Service) findEndlessWait(now time.Time, instances []*Instance, obstacle *placement.Obstacle) *Verdict {
	idle := now.Sub(sv.idleSince())
	if failure := sv.failedSearch(idle); failure != nil {
		return failure
	}
	if obstacle.Final() && idle >= placementGrace {
		return &Verdict{Kind: FailureUnplaceable, Cause: obstacle.Cause, Remedy: obstacle.Remedy}
	}
	if sv.blocker != nil {
		return sv.describeSelfBlocked()
	}
	if sv.awaitsOnlyOffers() && idle >= sv.placementDeadline() {
		return &Verdict{Kind: FailureNoCapacity, Cause: "no node has accepted a new instance"}
	}

	// Downloads, init steps, moves and promotions take as long as they take.
	limit := max(progressDeadline, HealthyWithin(sv.App))
	for _, i := range instances {
		if idle >= limit && i.Running() && !sv.stable(i) {
			cause := fmt.Sprintf("the instance on %s has not stayed ready within %v", i.Host, limit)
			return &Verdict{Kind: FailureStalled, Cause: cause, Task: failingTask(i)}
		}
	}
	return nil
}

// idleSince returns when the open trial last made progress, as far as this leader knows.
func (sv *Service) idleSince() time.Time {
	return slices.MaxFunc([]time.Time{sv.trial.progressed, sv.tookOver, sv.offeredSince()}, time.Time.Compare)
}

// awaitsOnlyOffers reports whether an open trial waits for offers, and no instance that is starting or stopping could
// free resources.
func (sv *Service) awaitsOnlyOffers() bool {
	inTransition := func(i *Instance) bool {
		starting := i.Phase() == instance.Active && i.Config == sv.trial.Config && !sv.stable(i)
		return !i.CutOff() && (starting || i.Phase() == instance.Stopping)
	}
	if sv.since.IsZero() {
		return false
	}
	for _, i := range sv.Instances {
		if inTransition(i) {
			return false
		}
	}
	return true
}

// placementDeadline returns how long a deployment may wait for offers. Nodes and data take longer to arrive.
func (sv *Service) placementDeadline() time.Duration {
	awaitsNode := sv.policy.MayGetNodes(sv.App) || slices.ContainsFunc(inScope(scope{}, sv.placed), (*Instance).CutOff)
	awaitsData := false
	for _, r := range sv.refusals {
		awaitsData = awaitsData || (r.Reason == placement.NoReservation && hasWritableVolume(sv.App))
	}
	if awaitsNode || awaitsData {
		return progressDeadline
	}
	return capacityWait
}

// HealthyWithin returns how long an instance may fail its health checks before its deployment has failed.
func HealthyWithin(a *definition.App) time.Duration {
	limit := MinHealthyWithin
	allow := func(grace, interval float64, failures int) {
		if failures >= definition.UnlimitedFailures {
			failures = 0
		}
		limit = max(limit, seconds(grace), seconds(interval*float64(failures)))
	}

	for _, h := range a.HealthChecks {
		allow(h.GracePeriod, h.Interval, h.MaxFailures)
	}
	if a.Pod != nil {
		for _, c := range a.Pod.Containers {
			if h := c.HealthCheck; h != nil {
				allow(h.GracePeriod, h.Interval, h.MaxFailures)
			}
		}
	}
	return limit
}

// unhealthySince returns since when an unhealthy instance has not passed its checks, or else the zero time.
func unhealthySince(i *Instance) time.Time {
	if i.Healthy == nil || *i.Healthy {
		return time.Time{}
	}
	if slices.ContainsFunc(i.Health, func(r HealthResult) bool { return r.FirstSuccess.IsZero() }) {
		return i.Started
	}
	return i.Since
}

// redeployAdvice is the remedy for a version that does not work.
func (sv *Service) redeployAdvice() string {
	if advice := sv.secretAdvice(); advice != "" {
		return advice
	}

	stable, number := sv.lastStableVersion()
	switch {
	case sv.App.ComposeName() != "":
		return "fix the cause, and run `muster compose up` again"
	case stable != nil:
		return fmt.Sprintf("deploy a fix, or run `muster service rollback %s %d`", sv.id, number)
	}
	return "fix the cause, and deploy again"
}

// SecretAdvice returns the remedy for a failing service if only its secrets or configs have changed since it was
// stable. Otherwise it returns "". The service must exist.
func (s *Scheduler) SecretAdvice(id string) string { return s.services[id].secretAdvice() }

func (sv *Service) secretAdvice() string {
	stable, _ := sv.lastStableVersion()
	if stable == nil {
		return ""
	}

	commands := slices.Concat(
		itemRollbacks(catalog.Secret, sv.App.Secrets, stable.Secrets),
		itemRollbacks(catalog.Config, sv.App.Configs, stable.Configs),
	)
	if len(commands) == 0 || !sv.differsOnlyInSecrets(stable) {
		return ""
	}
	return "set a value that works, or run `" + strings.Join(commands, "` and `") + "`"
}

// differsOnlyInSecrets reports whether a rollback to a version would change nothing, because it gets the current
// versions of secrets and configs.
func (sv *Service) differsOnlyInSecrets(earlier *definition.App) bool {
	restored, err := sv.policy.ResolveSecrets(earlier, sv.App, consumerOf(earlier))
	return err == nil && restored.SameRunSpec(sv.App)
}

// lastStableVersion returns the newest stable version of an earlier configuration, or nil.
func (sv *Service) lastStableVersion() (_ *definition.App, number int) {
	for n, a := range slices.Backward(sv.versions) {
		if m := sv.marks[n]; !m.StableSince.IsZero() && !sameConfig(a, sv.App) {
			return a, m.Number
		}
	}
	return nil, 0
}

// itemRollbacks returns the commands that make the earlier versions of secrets or configs current again.
func itemRollbacks(kind catalog.Kind, current, earlier map[string]definition.Secret) (commands []string) {
	for name, s := range earlier {
		if s.Resolved != 0 && s.Resolved != current[name].Resolved {
			item := definition.Path(s.Source, "/")
			commands = append(commands, fmt.Sprintf("muster %s rollback %s %d", kind, item, s.Resolved))
		}
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}
