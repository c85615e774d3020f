package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
	"muster/offers/timers"
)

// Scheduler holds all services, their instances and the deployments under way.
type Scheduler struct {
	driver       *driver.Driver
	policy       placement.Policy
	services     map[string]*Service // by ID
	tasks        map[string]*Instance
	members      map[string]*Instance // pods' instances, by the tasks of their containers
	deployments  []*Deployment        // oldest first
	stirred      map[*Deployment]bool // whose steps may be done
	groups       map[string]Group     // that have properties
	tree         idTree               // the IDs of all services and groups
	past         []past               // oldest first
	releases     releases
	demand       demand
	servicePorts portUsers           // which services use each
	changed      map[string]bool     // services to be looked at
	starting     map[string]*Service // that want to start instances
	timers       timers.Queue
	agents       map[string]*placement.Node // that were offered since this Scheduler began, by agent ID
	last         time.Time                  // of the last version, which are all different
	events       []Event
}

// Service is one app with its instances. Readers get copies.
type Service struct {
	App         *app.App             // what is wanted; nil: the service is to go
	Active      *app.App             // what its instances are led to: App, once its deployment has come to it; nil: nothing yet
	Instances   map[string]*Instance // by task ID
	Delay       time.Duration        // that the next failure makes longer
	Until       time.Time            // when the next instance may start, after a failure
	LastFailure *Failure

	id         string
	versions   []*app.App  // oldest first, the present one last
	deployment *Deployment // that changes it; nil: none
	timer      *timers.Timer
	open       []*slot  // existing slots in which a task may start
	missing    int      // new slots in which a task may start
	steady     bool     // no instance is being replaced or stopped
	unready    int      // slots without a ready instance; valid while steady
	roles      []string // its part of the demand
	failures   placement.Failures
	since      time.Time                    // when it began to want some
	madeRoom   time.Time                    // when one has ended for its health last
	refusals   map[string]placement.Refusal // why it did not start any on an offer since then, by agent ID
}

// Store is the registry's store that services are in.
const Store = "services"

// New returns the Scheduler that the entries describe. seed makes IDs unlike those of any other.
func New(seed [32]byte, entries map[string][]byte, policy placement.Policy) (*Scheduler, error) {
	s := &Scheduler{
		driver: driver.New("marathon", Store, seed), policy: policy,
		services: map[string]*Service{}, tasks: map[string]*Instance{}, members: map[string]*Instance{},
		groups: map[string]Group{}, demand: demand{},
		releases: releases{map[string]*release{}, map[string]*release{}, map[string]map[*release]bool{}},
		changed:  map[string]bool{}, stirred: map[*Deployment]bool{}, starting: map[string]*Service{}, agents: map[string]*placement.Node{},
	}
	if err := s.load(entries); err != nil {
		return nil, err
	}
	for id, sv := range s.services {
		s.assignIndexes(sv)
		s.changed[id] = true
	}
	return s, nil
}

// Framework is what the Scheduler subscribes as. Mesos-DNS makes names of the framework's.
func (s *Scheduler) Framework() *mesos.FrameworkInfo { return s.driver.Framework() }

// Idle: there is nothing that a framework would be needed for.
func (s *Scheduler) Idle() bool { return len(s.services)+len(s.releases.byID) == 0 }

// Handle takes an event of the framework's subscription. What follows from several is done by the next Tick.
func (s *Scheduler) Handle(now time.Time, e *scheduler.Event) {
	s.driver.Handle(now, e)
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		s.settle(now)
		s.place(now, e.GetOffers().GetOffers())
	case scheduler.Event_UPDATE:
		s.handleStatus(now, e.GetUpdate().GetStatus())
	}
}

// Lost reports that the framework was removed, and its tasks with it. Reservations belong to a role, not to the
// framework, so instances keep their volumes.
func (s *Scheduler) Lost(now time.Time) {
	for _, i := range s.tasks {
		if i.Provisional = false; !i.Dormant { // status updates were lost, so its task may have run
			i.State = mesos.TaskState_TASK_KILLED.String()
		}
		s.suspend(s.services[i.Service], i)
	}
	s.driver.Lost()
}

// Tick does what is due.
func (s *Scheduler) Tick(now time.Time) {
	s.settle(now)
	s.driver.Tick(now, s.wantedRoles())
}

// Deadline returns when Tick is next due, or the zero time if it is not.
func (s *Scheduler) Deadline() time.Time {
	return driver.Earliest(s.timers.Next(), s.driver.Deadline())
}

// Take returns and clears the pending output. The entries must be stored before the calls are sent.
func (s *Scheduler) Take() ([]*registry.Entry, []*scheduler.Call, []Event) {
	writes, calls := s.driver.Take()
	events := s.events
	s.events = nil
	return writes, calls, events
}

// settle leads all services that have changed to what they are to be, and deployments on.
func (s *Scheduler) settle(now time.Time) {
	s.timers.Due(now)
	s.applyEvacuations(now)
	for len(s.changed)+len(s.stirred) > 0 {
		for _, id := range slices.Sorted(maps.Keys(s.changed)) {
			delete(s.changed, id)
			if sv := s.services[id]; sv != nil {
				s.converge(now, sv)
				s.stir(sv.deployment)
			}
		}
		s.advance(now)
	}
}

// applyEvacuations marks the instances on agents whose drain or maintenance has begun or ended.
func (s *Scheduler) applyEvacuations(now time.Time) {
	agents := s.driver.EvacuationChanges(now)
	if len(agents) == 0 {
		return
	}
	for _, i := range s.tasks {
		if agents[i.Agent] {
			i.evacuation, s.changed[i.Service] = s.driver.Evacuation(i.Agent), true
		}
	}
}

// version returns a timestamp that no version had before.
func (s *Scheduler) version(now time.Time) string {
	if now = now.Truncate(time.Millisecond); !now.After(s.last) {
		now = s.last.Add(time.Millisecond)
	}
	s.last = now
	return app.Timestamp(now)
}
