package services

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/timers"
)

// Deployment carries out a change step by step. Its steps are those that Marathon shows.
type Deployment struct {
	ID       string              `json:"id"`
	Version  string              `json:"version"`
	Steps    []Step              `json:"steps"`
	Current  int                 `json:"current"` // from 0
	Previous map[string]*app.App `json:"previous"`
	Undo     time.Time           `json:"undo,omitzero"` // when it is undone unless it is done; zero: never

	timer *timers.Timer
}

// Step is what is done at the same time; the next one waits for all of it.
type Step struct {
	Actions []Action `json:"actions"`
}

// Action leads one service to what it is to be.
type Action struct {
	Action string `json:"action"`
	App    string `json:"app"`
	Pod    bool   `json:"isPod,omitempty"`
}

// The kinds of actions.
const (
	start   = "StartApplication"
	stop    = "StopApplication"
	scale   = "ScaleApplication"
	restart = "RestartApplication"
)

// Apps are those that a deployment changes.
func (d *Deployment) Apps() []string { return slices.Sorted(maps.Keys(d.Previous)) }

// OfPod: one of the services that it changes is a pod.
func (d *Deployment) OfPod(id string) bool {
	if before := d.Previous[id]; before != nil {
		return before.Pod != nil
	}
	return slices.ContainsFunc(d.Steps, func(st Step) bool {
		return slices.ContainsFunc(st.Actions, func(a Action) bool { return a.App == id && a.Pod })
	})
}

var (
	ErrUnknown = errors.New("does not exist")
	ErrExists  = errors.New("exists already")
)

// LockedError names the deployments that change what was to be changed.
type LockedError struct{ Deployments []string }

func (e *LockedError) Error() string {
	return "App is locked by one or more deployments. Override with the option '?force=true'. View details at '/v2/deployments/<DEPLOYMENT_ID>'."
}

// Change is a new definition for each of some services; nil ends one.
type Change map[string]*app.App

// Apply begins to carry out a change. What is under way for its services gives way to it with force,
// and is an error without.
func (s *Scheduler) Apply(now time.Time, c Change, force bool) (*Deployment, error) {
	c = maps.Clone(c)
	if err := s.resolve(c); err != nil {
		return nil, err
	}
	for id := range c {
		if c[id] == nil && s.App(id) == nil {
			return nil, fmt.Errorf("app '%s' %w", id, ErrUnknown)
		}
		c[id] = s.inRole(c[id])
	}
	if err := s.assignServicePorts(c); err != nil {
		return nil, err
	}
	if found := s.circle(c); found != "" {
		return nil, app.Errors{{Path: "/dependencies", Errors: []string{"the services depend on each other: " + found}}}
	}
	for id, next := range c {
		if err := checkResident(s.App(id), next); err != nil {
			return nil, err
		}
	}
	unfinished, err := s.unlock(now, c, force)
	if err != nil {
		return nil, err
	}
	d := &Deployment{ID: s.driver.UUID(), Version: s.version(now), Previous: map[string]*app.App{}}
	c = s.stamped(c, d.Version)
	d.Steps = s.plan(c, unfinished)
	for _, id := range slices.Sorted(maps.Keys(c)) {
		sv := s.services[id]
		if sv == nil {
			sv = &Service{id: id, Instances: map[string]*Instance{}}
			s.services[id] = sv
		}
		if d.Previous[id] = sv.App; sv.App != c[id] {
			s.define(sv, c[id])
			s.storeVersion(sv)
		}
	}
	for _, id := range d.Apps() {
		sv := s.services[id]
		sv.deployment = d
		s.changed[id] = true
		if !d.changes(id) {
			sv.Active = sv.App // nothing that runs has to change
		}
		s.storeService(sv)
	}
	s.remember(d)
	s.deployments = append(s.deployments, d)
	s.stir(d)
	s.emitDeployment("deployment_info", d)
	s.enter(now, d)
	s.settle(now)
	s.driver.Tick(now, s.wantedRoles())
	return d, nil
}

// changes: one of the steps is about the service.
func (d *Deployment) changes(id string) bool {
	return slices.ContainsFunc(d.Steps, func(st Step) bool {
		return slices.ContainsFunc(st.Actions, func(a Action) bool { return a.App == id })
	})
}

// met are the deployments that change what c does.
func (s *Scheduler) met(c Change) (met []*Deployment) {
	for id := range c {
		if sv := s.services[id]; sv != nil && sv.deployment != nil && !slices.Contains(met, sv.deployment) {
			met = append(met, sv.deployment)
		}
	}
	return met
}

// mayChange returns a LockedError if a change needs force.
func (s *Scheduler) mayChange(c Change, force bool) error {
	locked := &LockedError{}
	for _, d := range s.met(c) {
		locked.Deployments = append(locked.Deployments, d.ID)
	}
	if len(locked.Deployments) == 0 || force {
		return nil
	}
	slices.Sort(locked.Deployments)
	return locked
}

// unlock ends the deployments that a change meets, and has it go on with the services that they had not
// finished, which it returns.
func (s *Scheduler) unlock(now time.Time, c Change, force bool) (unfinished []string, err error) {
	if err := s.mayChange(c, force); err != nil {
		return nil, err
	}
	for _, d := range s.met(c) {
		for _, id := range d.Apps() {
			sv := s.services[id]
			if sv.App == sv.Active && sv.settled(now) {
				continue
			}
			unfinished = append(unfinished, id)
			if _, changed := c[id]; !changed {
				c[id] = sv.App
			}
		}
		s.drop(d)
	}
	return unfinished, nil
}

// enter puts the definitions of a deployment's present step into force.
func (s *Scheduler) enter(now time.Time, d *Deployment) {
	if d.Current >= len(d.Steps) {
		return
	}
	for _, a := range d.Steps[d.Current].Actions {
		sv := s.services[a.App]
		s.changed[a.App] = true
		switch a.Action {
		case start:
		case stop:
			if sv.Active != nil {
				none := *sv.Active
				none.Instances = 0
				sv.Active = &none
			}
		default:
			if sv.Active == nil || sv.Active.VersionInfo.LastConfigChange != sv.App.VersionInfo.LastConfigChange {
				sv.Delay, sv.Until, sv.failures = 0, time.Time{}, nil
			}
			sv.Active = sv.App
			delete(s.starting, a.App) // it may now start on what was declined
		}
		s.storeService(sv)
	}
	s.write(deploymentKeys+d.ID, d)
}

// stir has a deployment looked at, for one of its services has changed.
func (s *Scheduler) stir(d *Deployment) {
	if d != nil {
		s.stirred[d] = true
	}
}

// advance leads deployments on whose steps are done.
func (s *Scheduler) advance(now time.Time) {
	stirred := slices.SortedFunc(maps.Keys(s.stirred), func(a, b *Deployment) int { return strings.Compare(a.Version, b.Version) })
	clear(s.stirred)
	for _, d := range stirred {
		for d.Current < len(d.Steps) && s.done(now, d.Steps[d.Current]) {
			s.emitDeployment("deployment_step_success", d)
			d.Current++
			s.enter(now, d)
		}
		if d.Current == len(d.Steps) {
			s.emitDeployment("deployment_success", d)
			s.drop(d)
		}
	}
}

func (s *Scheduler) done(now time.Time, st Step) bool {
	for _, a := range st.Actions {
		sv := s.services[a.App]
		switch a.Action {
		case start:
		case stop:
			if len(sv.Instances) > 0 {
				return false
			}
		default:
			if !sv.settled(now) {
				return false
			}
		}
	}
	return true
}

// UndoAfter has a deployment changed back if it is not done in time.
func (s *Scheduler) UndoAfter(now time.Time, d *Deployment, limit time.Duration) {
	if slices.Contains(s.deployments, d) {
		d.Undo = now.Add(limit)
		s.write(deploymentKeys+d.ID, d)
		s.watch(d)
	}
}

// watch undoes a deployment when its time is up.
func (s *Scheduler) watch(d *Deployment) {
	if d.Undo.IsZero() {
		return
	}
	d.timer = s.timers.Set(d.Undo, func() {
		s.emitDeployment("deployment_failed", d)
		if c, err := s.Cancel(d.ID, true); err == nil {
			_, _ = s.Apply(d.Undo, c, true) // what was there before is valid, and nothing holds it
		}
	})
}

// drop ends a deployment, done or not, and forgets the services that it has ended.
func (s *Scheduler) drop(d *Deployment) {
	s.deployments = slices.DeleteFunc(s.deployments, func(o *Deployment) bool { return o == d })
	delete(s.stirred, d)
	s.timers.Stop(d.timer)
	s.write(deploymentKeys+d.ID, nil)
	for _, id := range d.Apps() {
		sv := s.services[id]
		sv.deployment = nil
		s.removeEnded(sv)
	}
}

// removeEnded forgets a service that is to go, when nothing of it runs and no deployment waits for that.
func (s *Scheduler) removeEnded(sv *Service) bool {
	if sv.App != nil || sv.deployment != nil || len(sv.Instances) > 0 {
		return false
	}
	s.timers.Stop(sv.timer)
	delete(s.services, sv.id)
	delete(s.starting, sv.id)
	s.updateDemand(sv)
	s.write(serviceKeys+sv.id, nil)
	for _, a := range sv.versions {
		s.write(versionKey(a), nil)
	}
	return true
}

// adopt takes up a deployment of an earlier Scheduler.
func (s *Scheduler) adopt(d *Deployment) {
	if slices.ContainsFunc(d.Apps(), func(id string) bool { return s.services[id] == nil }) { // its leader died while it was stored
		s.write(deploymentKeys+d.ID, nil)
		return
	}
	s.deployments = append(s.deployments, d)
	slices.SortFunc(s.deployments, func(a, b *Deployment) int { return strings.Compare(a.Version, b.Version) })
	s.noteVersion(d.Version)
	s.stir(d)
	s.watch(d)
	for _, id := range d.Apps() {
		s.services[id].deployment = d
	}
}
