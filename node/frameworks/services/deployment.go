package services

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/offers/lib/timers"
)

// Deployment applies an update in steps, which are the same steps as in Marathon. The steps and maps of a Deployment
// are never modified, so copies may share them.
type Deployment struct {
	ID             string                     `json:"id"`
	Version        string                     `json:"version"`
	Steps          []Step                     `json:"steps"`
	Current        int                        `json:"current"`  // index into Steps
	Previous       map[string]*definition.App `json:"previous"` // the targets of a rollback; nil for new services
	PreviousGroups GroupChange                `json:"previousGroups,omitempty"`
	Undo           time.Time                  `json:"undo,omitzero"`       // deadline for an automatic rollback; zero if none
	UndoError      string                     `json:"undoError,omitempty"` // why the automatic rollback was rejected
	// Automatic means that a change of a secret or config started the deployment. Any update may override it.
	Automatic bool `json:"automatic,omitempty"`
	definition.DefaultsMark

	timer   *timers.Timer
	waiting int // index of the first possibly unfinished action in the current step
}

// Step is a set of actions that run concurrently. The next step starts when all of these actions have finished.
type Step struct {
	Actions []Action `json:"actions"`
}

// Action is the part of a deployment step that changes one service.
type Action struct {
	Action string `json:"action"`
	App    string `json:"app"`
	Pod    bool   `json:"isPod,omitempty"`
	Canary bool   `json:"canary,omitempty"` // the restart begins with canaries, and waits for a promotion
}

// The kinds of actions.
const (
	start   = "StartApplication"
	stop    = "StopApplication"
	scale   = "ScaleApplication"
	restart = "RestartApplication"
)

// progressKeys is the key prefix of the entries that hold each deployment's current step index. The index is stored
// separately, because rewriting the whole deployment at each step would take quadratic time.
const progressKeys = "progress/"

var (
	ErrExists = errors.New("already exists")
)

// Apps returns the IDs of the services that a deployment changes, sorted.
func (d *Deployment) Apps() []string { return slices.Sorted(maps.Keys(d.Previous)) }

// Pods returns the subset of Apps that are pods.
func (d *Deployment) Pods() map[string]bool {
	pods := map[string]bool{}
	for id, before := range d.Previous {
		pods[id] = before != nil && before.Pod != nil
	}
	for _, st := range d.Steps {
		for _, a := range st.Actions {
			pods[a.App] = a.Pod
		}
	}
	return pods
}

func byVersion(a, b *Deployment) int {
	return cmp.Or(strings.Compare(a.Version, b.Version), strings.Compare(a.ID, b.ID))
}

// Apply is like Deploy for an update that changes services but no groups.
func (s *Scheduler) Apply(now time.Time, c Change, force bool) (*Deployment, error) {
	return s.Deploy(now, Update{Services: c, Force: force})
}

// Deploy starts a deployment for an update. If Force is set, the new deployment replaces any deployments that are
// changing the same services, and takes over their unfinished work. If Deploy returns an error, nothing has changed.
func (s *Scheduler) Deploy(now time.Time, u Update) (*Deployment, error) {
	p, err := s.propose(now, u)
	if err != nil {
		return nil, err
	}
	s.recordShrinks(u)
	d := s.startDeployment(now, p, u.reason)
	s.Tick(now)
	return d, nil
}

func (s *Scheduler) startDeployment(now time.Time, p proposal, reason string) *Deployment {
	d := &Deployment{ID: s.driver.UUID(), Version: p.version, Steps: p.steps, Previous: map[string]*definition.App{}}
	s.noteVersion(d.Version)
	for _, old := range p.overridden {
		s.endDeployment(old, deploymentFailed, cmp.Or(reason, "overridden")+" by deployment "+d.ID)
	}
	acted, targets := actedOn(d.Steps), Change{}
	for _, id := range slices.Sorted(maps.Keys(p.services)) {
		sv := s.services[id]
		if sv == nil {
			sv = s.addService(id)
		}
		d.Previous[id], targets[id], sv.deployment = sv.App, sv.rollbackTargetFor(p.services[id]), d
		sv.recordRollback(p.update, p.services[id])
		s.redefine(sv, p.services[id], s.images.inheritImages(sv, p.services[id], p.update))
		if d.Previous[id] == nil {
			s.storage.AdoptUndeleted(sv.volume)
		}
		if !acted[id] {
			sv.Active = sv.App // no instance is affected
		}
		sv.store()
	}
	for _, id := range slices.Sorted(maps.Keys(p.update.Services)) {
		if sv := s.services[id]; sv != nil {
			sv.retryTrial(now)
		}
	}
	d.PreviousGroups = s.namespace.swapGroups(p.groups)
	s.namespace.storeGroups(d)
	s.namespace.recordHistory(d)
	d.Previous = targets // the history keeps the replaced definitions
	s.deployments = append(s.deployments, d)
	s.write(deploymentKeys+d.ID, d)
	s.emitDeployment("group_change_success", d, "")
	s.emitDeployment("deployment_info", d, "")
	s.enterStep(now, d)
	s.stir(d)
	return d
}

// redefine sets a service's definition and adds it to the service's version history.
func (s *Scheduler) redefine(sv *Service, a *definition.App, images imageChoice) {
	s.changed[sv.id] = true
	if sv.App != a {
		if a == nil || sv.App == nil || !sameConfig(sv.App, a) {
			delete(s.formerNodes, sv.id) // only an update that a restart has interrupted waits for nodes
		}
		sv.markAbandoned(a)
		s.emitHealthChecks(sv.App, a)
		s.namespace.define(sv, a)
		sv.storeVersion(images)
	}
}

// enterStep activates the definitions of a deployment's current step.
func (s *Scheduler) enterStep(now time.Time, d *Deployment) {
	d.waiting = 0
	if d.Current >= len(d.Steps) {
		return
	}
	for _, a := range d.Steps[d.Current].Actions {
		sv := s.services[a.App]
		s.changed[a.App] = true
		switch a.Action {
		case start:
			continue
		case stop:
			if sv.Active != nil {
				sv.Active = sv.Active.Stopped()
			}
		default:
			sv.recordBrokenNodes(now)
			if a.Canary {
				sv.beginCanary()
				delete(s.starting, a.App)
			} else {
				sv.activate()
			}
			sv.beginTrial(now, d)
		}
		sv.store()
	}
}

// activate puts a service's latest definition into effect.
func (sv *Service) activate() {
	if sv.Active == nil || !sameConfig(sv.Active, sv.App) {
		sv.Delay, sv.BackoffUntil, sv.failures = 0, time.Time{}, nil
	}
	sv.Active = sv.App
	delete(sv.starting, sv.id) // the service may now fit on offers that were declined
}

// stir marks a deployment as needing a progress check, because one of its services has changed.
func (s *Scheduler) stir(d *Deployment) {
	if d != nil {
		s.dirtyDeployments[d] = true
	}
}

// advance moves each changed deployment past its finished steps, and rolls back the deployments that have missed their
// Deadline.
func (s *Scheduler) advance(now time.Time) {
	stirred := slices.SortedFunc(maps.Keys(s.dirtyDeployments), byVersion)
	// Allocate a new map, because a cleared map keeps its capacity and stays slow to iterate.
	s.dirtyDeployments = map[*Deployment]bool{}
	for _, d := range stirred {
		for d.Current < len(d.Steps) && s.stepDone(now, d) {
			for _, sv := range s.updatedIn(d.Steps[d.Current]) {
				sv.finishTrial(now) // the step may have left unreachable nodes behind
			}
			s.emitDeployment("deployment_step_success", d, "")
			d.Current++
			if d.Current < len(d.Steps) {
				s.write(progressKeys+d.ID, d.Current)
				s.emitDeployment("deployment_info", d, "")
				s.enterStep(now, d)
			}
		}
		switch {
		case d.Current >= len(d.Steps):
			s.endDeployment(d, "deployment_success", "")
		case !d.Undo.IsZero() && !now.Before(d.Undo):
			s.undoOverdue(now, d)
		}
	}
}

// updatedIn returns the services that a step scales or restarts.
func (s *Scheduler) updatedIn(step Step) (list []*Service) {
	for _, a := range step.Actions {
		if a.Action == scale || a.Action == restart {
			list = append(list, s.services[a.App])
		}
	}
	return list
}

// stepDone reports whether all actions of the current step are finished. It is called after every status update, so it
// resumes at the action that was unfinished in the previous call. This keeps the total cost of a step linear.
func (s *Scheduler) stepDone(now time.Time, d *Deployment) bool {
	actions := d.Steps[d.Current].Actions
	for range actions {
		a := actions[d.waiting]
		sv := s.services[a.App]
		switch {
		case a.Action == start:
		case a.Action == stop:
			if !sv.deleted() {
				return false
			}
		case sv.inCanary(), sv.isRejected(), !d.Undo.IsZero() && sv.failedExit() != nil:
			return false
		case !sv.settled(now) && !s.maySkip(d, sv) && !s.mayLeaveBehind(now, d, sv):
			return false
		}
		d.waiting = (d.waiting + 1) % len(actions)
	}
	return true
}

// deleted reports whether a service was deleted and has no instances left.
func (sv *Service) deleted() bool { return sv.App == nil && len(sv.Instances) == 0 }

// endDeployment removes a deployment, whether or not it has finished. It also removes the services that the deployment
// deleted.
func (s *Scheduler) endDeployment(d *Deployment, event, reason string) {
	if at, found := slices.BinarySearchFunc(s.deployments, d, byVersion); found {
		s.deployments = slices.Delete(s.deployments, at, at+1)
	}
	delete(s.dirtyDeployments, d)
	s.timers.Stop(d.timer)
	s.write(deploymentKeys+d.ID, nil)
	if d.Current > 0 {
		s.write(progressKeys+d.ID, nil)
	}
	for _, id := range d.Apps() {
		if sv := s.services[id]; sv != nil {
			sv.deployment = nil
			s.notifyWatches(id)
			s.updater(s.lastSettled, sv).removeEnded()
		}
	}
	s.emitDeployment(event, d, reason)
}

// removeEnded removes the record of a deleted service, unless a deployment is still waiting for the service. It reports
// whether the record was removed.
func (u updater) removeEnded() bool {
	if !u.deleted() || u.deployment != nil {
		return false
	}
	u.timers.Stop(u.timer)
	delete(u.services, u.id)
	u.storage.Unregister(u.volume)
	delete(u.starting, u.id)
	delete(u.globals, u.id)
	delete(u.unsettled, u.id)
	delete(u.occupancies, u.id)
	delete(u.autoscaled, u.id)
	delete(u.rebalancing, u.id)
	u.updateDemand()
	u.liftQuarantine()
	u.scope = scope{}
	u.pruneLayers()
	for id := range u.emptyStarts {
		u.deleteEmptyStart(id)
	}
	u.write(serviceKeys+u.id, nil)
	for _, a := range u.versions {
		u.write(versionKey(a), nil)
	}
	u.emit(Event{Type: "app_terminated_event", Service: u.id})
	return true
}

// adopt resumes a deployment that was loaded from the store. The argument progress holds the stored index of the
// current step, or is nil.
func (s *Scheduler) adopt(d *Deployment, progress []byte) error {
	if slices.ContainsFunc(d.Apps(), func(id string) bool { return s.services[id] == nil }) {
		return storage.ErrNoService
	}
	if progress != nil {
		var current int
		if err := json.Unmarshal(progress, &current); err != nil {
			return err
		}
		d.Current = max(d.Current, current)
	}
	at, _ := slices.BinarySearchFunc(s.deployments, d, byVersion)
	s.deployments = slices.Insert(s.deployments, at, d)
	s.noteVersion(d.Version)
	s.stir(d)
	s.armUndo(d, d.Undo)
	for id := range d.Previous {
		s.services[id].deployment = d
	}
	return nil
}
