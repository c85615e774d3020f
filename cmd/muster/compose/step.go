package compose

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// phase is the progress of a unit during a rollout. The last two phases are final.
type phase int

const (
	pending phase = iota
	started       // all containers run
	healthy       // and have passed their health checks
	ready         // and the deployment has finished
	exited        // with status 0
	failed
)

const (
	// settleTime is how long a new container without a health check must run to count as ready.
	settleTime = 3 * time.Second
	// minHealthyWithin is the least time that a container gets to become healthy.
	minHealthyWithin = 30 * time.Second
	// startGrace is how long a command waits for all containers of a global service. Some nodes may be offline or full.
	startGrace = 20 * time.Second
)

// step follows the deployment of one unit.
type step struct {
	*translate.Unit
	redefined  bool // the service needs a new definition
	changed    bool // the unit is redefined, runs, or restarts for a new secret or config
	submitted  bool
	relocated  bool   // the service has been restarted for new placement constraints
	deployment string // ID
	reported   string // the last status that was printed

	phase              phase
	awaitsPromotion    bool
	heldByCanary       bool   // the service's deployment cannot finish until a canary is promoted
	reason, failedTask string // set in the phase failed

	needsAllUntil time.Time // afterwards, one container of a global service is enough

	failures    int
	lastFailure string // task ID

	firstFailure, runningSince, unplaceableSince time.Time
	unhealthySince                               map[string]time.Time // by task ID
}

// satisfies reports whether a dependency on this unit is met. A failed unit blocks nothing, because the rollout
// continues after a failure only if no unit requires it.
func (s *step) satisfies(condition string) bool {
	switch {
	case s.Kind != translate.Service && condition != types.ServiceConditionStarted:
		return s.phase >= exited
	case condition == types.ServiceConditionHealthy:
		return s.phase >= healthy
	}
	return s.phase >= started
}

func (s *step) fail(reason, task string) { s.phase, s.reason, s.failedTask = failed, reason, task }

// observeJob updates the phase, and returns the status to print.
func (s *step) observeJob(j *job) string {
	switch last := j.lastRun(); {
	case s.Kind == translate.Triggered:
		s.phase = ready
	case len(j.ActiveRuns) > 0 && j.ActiveRuns[0].Status == jobs.Active:
		s.phase = started
	case len(j.ActiveRuns) > 0 || last == nil:
	case last.succeeded:
		s.phase = exited
	case len(last.Tasks) > 0:
		s.fail(last.Message, last.Tasks[len(last.Tasks)-1])
	default:
		s.fail(last.Message, "")
	}
	return j.state()
}

// observeService updates the phase, and returns the status to print.
func (s *step) observeService(now time.Time, a *marathon.App) string {
	if e := a.Exited.Failure(); e != nil {
		s.fail(fmt.Sprintf("%s (on %s)", e.Message, e.Host), e.Task)
		return a.Assessment.Progress
	}
	if len(a.Exited) >= max(a.Instances, 1) && len(a.Deployments) == 0 {
		s.phase = exited
		return "exited with status 0"
	}
	f := a.LastFailure
	if f != nil && f.TaskID != s.lastFailure && f.Version >= a.VersionInfo.LastConfigChange {
		s.lastFailure, s.failures, s.runningSince = f.TaskID, s.failures+1, time.Time{}
		s.firstFailure = cmp.Or(s.firstFailure, now)
	}
	s.updatePhase(now, a)
	if s.awaitsPromotion {
		return fmt.Sprintf("the canary is ready: run `muster service promote %s`, or `muster service rollback %[1]s`", a.ID)
	}
	if s.phase < ready {
		s.detectFailure(now, a)
	}
	if s.phase < started && a.Assessment.LacksNode() {
		return a.Assessment.Details()
	}
	return a.Assessment.Progress
}

// currentTasks returns the running tasks that have the service's current configuration.
func currentTasks(a *marathon.App) (tasks []marathon.Task) {
	for _, t := range *a.Tasks {
		if t.Version >= a.VersionInfo.LastConfigChange && t.State == mesos.TaskState_TASK_RUNNING.String() {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

func awaitsPromotion(a *marathon.App) bool {
	return a.CanaryStatus != nil && a.CanaryStatus.Promotable && !a.UpgradeStrategy.AutoPromote
}

// heldByCanary reports whether a service shares a deployment with one that awaits promotion. A new version of a secret
// restarts all of its users in one deployment.
func (d *deployed) heldByCanary(a *marathon.App) bool {
	return len(a.Deployments) > 0 && slices.ContainsFunc(d.services, func(other *marathon.App) bool {
		return awaitsPromotion(other) && slices.Contains(other.Deployments, a.Deployments[0])
	})
}

func (s *step) updatePhase(now time.Time, a *marathon.App) {
	running, passing := a.Assessment.Started, a.Assessment.UpToDate
	if s.runningSince = cmp.Or(s.runningSince, now); running == 0 {
		s.runningSince = time.Time{}
	}
	wanted := a.Instances - len(a.Exited)
	if a.IsGlobal() && now.After(s.needsAllUntil) { // nodes may be offline, so rely on the deployment
		wanted = min(wanted, 1)
	}
	settled := wanted == 0 || len(a.HealthChecks) > 0 || !s.changed && s.failures == 0 ||
		now.Sub(s.runningSince) >= settleTime
	deployed := len(a.Deployments) == 0 || (s.heldByCanary && running == len(*a.Tasks))
	if v := a.Assessment.Verdict; v.Pending() || v.Failed() {
		deployed = false
	}
	s.awaitsPromotion = awaitsPromotion(a)
	switch {
	case s.awaitsPromotion, passing >= wanted && deployed && settled:
		s.phase = ready
	case passing >= wanted:
		s.phase = healthy
	case running >= wanted:
		s.phase = started
	default:
		s.phase = pending
	}
}

// detectFailure fails the step if the leader's verdict is a failure.
func (s *step) detectFailure(now time.Time, a *marathon.App) {
	switch verdict := a.Assessment.Verdict; {
	case a.Quarantine != "":
		s.fail(a.Quarantine, "")
	case verdict.Failed() && verdict.Kind == services.FailureUnhealthy && s.HealthyWithin > 0:
		s.detectUnhealthy(now, a)
	case verdict.HasSpecificRemedy():
		s.fail(verdict.Cause+"; "+verdict.Remedy, "")
	case verdict.Failed():
		s.fail(verdict.Cause, verdict.Task)
	case verdict.Pending():
		s.detectUnhealthy(now, a)
	default:
		s.inferFailure(now, a)
	}
}

// detectUnhealthy applies Docker's limit for becoming healthy. The leader cannot do that, because the time counts only
// once the rollout has submitted the units that the check may need; see postponesHealthFailure.
func (s *step) detectUnhealthy(now time.Time, a *marathon.App) {
	if s.HealthyWithin == 0 {
		return
	}
	limit := max(s.HealthyWithin, minHealthyWithin)
	for _, t := range currentTasks(a) {
		if t.Ready(a.App) || len(t.Health) == 0 {
			delete(s.unhealthySince, t.ID)
			continue
		}
		s.unhealthySince[t.ID] = cmp.Or(s.unhealthySince[t.ID], now)
		if now.Sub(s.unhealthySince[t.ID]) >= limit {
			s.fail(fmt.Sprintf("not healthy after %v: %s", limit, t.Health[0].LastFailureCause), t.ID)
		}
	}
}
