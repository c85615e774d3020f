package services

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// Deployment returns a copy of a running deployment, or definition.ErrUnknown.
func (s *Scheduler) Deployment(id string) (Deployment, error) {
	d, err := s.findDeployment(id)
	if err != nil {
		return Deployment{}, err
	}
	return *d, nil
}

func (s *Scheduler) findDeployment(id string) (*Deployment, error) {
	at := slices.IndexFunc(s.deployments, func(d *Deployment) bool { return d.ID == id })
	if at < 0 {
		return nil, fmt.Errorf("DeploymentPlan %s %w", id, definition.ErrUnknown)
	}
	return s.deployments[at], nil
}

// rollbackTarget returns the definition that a rollback of the service's deployment would restore, or nil.
func (sv *Service) rollbackTarget() *definition.App {
	if sv.deployment == nil {
		return nil
	}
	return sv.deployment.Previous[sv.id]
}

// rollbackTargetFor returns the definition to restore if the update to next is rolled back. It skips a version that
// was never promoted, because a rollback has no canaries and would start that version everywhere. It also skips
// one that is still on trial. next may be nil.
func (sv *Service) rollbackTargetFor(next *definition.App) *definition.App {
	if sv.inCanary() && (next == nil || !sameConfig(sv.App, next)) {
		return sv.Active
	}
	if next != sv.App && sv.awaitsCanary() {
		return sv.Active
	}
	if sv.openTrial() != nil && !sv.inCanary() && sv.App.Instances > 0 && !sv.wasStable(sv.App) {
		if n := sv.lastWorkingVersion(); n >= 0 && sv.mayRestore(sv.versions[n]) {
			return sv.versions[n]
		}
	}
	return sv.App
}

// wasStable reports whether any version with the configuration of a definition is marked as stable. A version that
// changes no task, such as one with other labels, need not have its own mark.
func (sv *Service) wasStable(a *definition.App) bool {
	for n, v := range sv.versions {
		if sameConfig(v, a) && !sv.marks[n].StableSince.IsZero() {
			return true
		}
	}
	return false
}

// lastWorkingVersion returns the position of the newest version before the latest one whose configuration was stable,
// or -1.
func (sv *Service) lastWorkingVersion() int {
	n := len(sv.versions) - 2
	for n >= 0 && !sv.wasStable(sv.versions[n]) {
		n--
	}
	return max(n, -1)
}

// mayRestore reports whether an automatic rollback, which has no caller to authorize, may return to a version from the
// history. Since it was replaced, a group's deployers could change its secrets, images and volumes.
func (sv *Service) mayRestore(a *definition.App) bool {
	return !slices.ContainsFunc(sv.policy.Directory().Tenants, func(group string) bool {
		return tenant.Contains(group, sv.id) && sv.policy.CheckTasksConfined(group, sv.id, a) != nil
	})
}

// LastStableVersion returns the number of the version that a rollback without a version restores, or 0 if no earlier
// configuration was stable.
func (s *Scheduler) LastStableVersion(id string) int {
	if sv := s.services[id]; sv != nil {
		if n := sv.lastWorkingVersion(); n >= 0 {
			return sv.marks[n].Number
		}
	}
	return 0
}

// RollbackVersions returns the numbers of the versions that a rollback of a deployment restores, by service. It omits
// new services, and versions that the history no longer has.
func (s *Scheduler) RollbackVersions(d Deployment) map[string]int {
	numbers := map[string]int{}
	for id, target := range d.Previous {
		sv := s.services[id]
		if sv == nil || target == nil {
			continue
		}
		if n := slices.IndexFunc(sv.versions, func(a *definition.App) bool { return a.Version == target.Version }); n >= 0 {
			numbers[id] = sv.marks[n].Number
		}
	}
	return numbers
}

// awaitsCanary reports whether the latest definition needs canaries or waves, but its deployment step has not begun.
func (sv *Service) awaitsCanary() bool {
	return sv.App != nil && sv.Active != nil && !sameConfig(sv.App, sv.Active) && !sv.inCanary() &&
		sv.needsCanary(sv.App, false)
}

// RevertUpdate returns the update that would revert a running deployment. It does not apply the update.
func (s *Scheduler) RevertUpdate(id string) (Update, error) {
	d, err := s.findDeployment(id)
	if err != nil {
		return Update{}, err
	}
	return s.revert(d, "rolled back"), nil
}

func (s *Scheduler) revert(d *Deployment, reason string) Update {
	u := Update{Services: Change{}, Groups: d.PreviousGroups, Force: true, reason: reason, reverts: d}
	for id, before := range d.Previous {
		if before != nil || s.App(id) != nil {
			u.Services[id] = before
		}
	}
	return u
}

// Cancel stops a deployment without rolling it back. Services in the current step and in earlier steps keep their new
// definitions. Services in later steps return to the definitions that they are currently running. New services in later
// steps are scaled to 0.
func (s *Scheduler) Cancel(now time.Time, id string) error {
	d, err := s.findDeployment(id)
	if err != nil {
		return err
	}
	c := Change{}
	for id, before := range d.Previous {
		switch sv := s.services[id]; {
		case sv.App == nil || sv.App == sv.Active:
		case sv.Active == nil || before == nil:
			c[id] = sv.App.Stopped()
		default:
			c[id] = sv.Active
		}
	}
	if err := s.namespace.assignServicePorts(c); err != nil { // assignServicePorts also copies the definitions
		return err
	}
	if len(c) > 0 {
		change := &Deployment{Version: s.version(now), Previous: Change{}}
		for _, id := range d.Apps() {
			if sv, a := s.services[id], c[id]; a != nil {
				a.Version, change.Previous[id] = change.Version, sv.App
				s.redefine(sv, a, imageChoice{})
				sv.Active = a
				sv.store()
			}
		}
		s.namespace.storeGroups(change)
		s.namespace.recordHistory(change)
	}
	s.endDeployment(d, deploymentFailed, "cancelled")
	s.Tick(now)
	return nil
}

// ScheduleRollback rolls a deployment back unless it finishes within limit.
func (s *Scheduler) ScheduleRollback(now time.Time, d *Deployment, limit time.Duration) {
	if _, running := slices.BinarySearchFunc(s.deployments, d, byVersion); running {
		d.Undo = now.Add(limit)
		s.write(deploymentKeys+d.ID, d)
		s.enableUndo(now, d)
		s.Tick(now)
	}
}

// enableUndo must be called when a deployment that has just started may have got a deadline. A rollback needs a verdict,
// whatever the cluster's defaults.
func (s *Scheduler) enableUndo(now time.Time, d *Deployment) {
	if d.Undo.IsZero() || d.Current >= len(d.Steps) {
		return
	}
	s.armUndo(d, d.Undo)
	for _, sv := range s.updatedIn(d.Steps[d.Current]) {
		sv.beginTrial(now, d)
		sv.store()
		s.changed[sv.id] = true
	}
}

func (s *Scheduler) armUndo(d *Deployment, deadline time.Time) {
	s.timers.Stop(d.timer)
	if !deadline.IsZero() {
		d.timer = s.timers.Schedule(deadline, func() { s.stir(d) })
	}
}

// undoDeadline returns when a deployment is rolled back. Observing instances that do not fail does not count against
// the limit, which may be shorter than min_ready_time.
func (s *Scheduler) undoDeadline(d *Deployment) time.Time {
	deadline := d.Undo
	if s.rejectedIn(d) != nil {
		return deadline
	}
	for _, step := range d.Steps[:d.Current+1] {
		var longest time.Duration
		for _, sv := range s.updatedIn(step) {
			longest = max(longest, sv.observationTime())
		}
		deadline = deadline.Add(longest)
	}
	return deadline
}

// undoOverdue rolls back a deployment that has missed its deadline. The rollback can be rejected, for example if it
// would remove a volume or create a dependency cycle. In that case the deployment continues, and its status reports why
// the rollback was rejected.
func (s *Scheduler) undoOverdue(now time.Time, d *Deployment) {
	if deadline := s.undoDeadline(d); now.Before(deadline) {
		s.armUndo(d, deadline)
		return
	}

	cause := "not finished in time"
	if sv := s.rejectedIn(d); sv != nil {
		cause = sv.id + ": " + sv.trial.Rejection.Cause
	}
	u := s.revert(d, cause+", rolled back")
	p, err := s.propose(now, u)
	if err != nil {
		d.Undo, d.UndoError = time.Time{}, err.Error()
		s.write(deploymentKeys+d.ID, d)
		s.emitDeployment("deployment_step_failure", d, cause+", and the rollback was rejected: "+d.UndoError)
		return
	}
	s.startDeployment(now, p, u.reason)
}
