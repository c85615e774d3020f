package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/services/volumeops"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/timers"
)

// Store is the name of the registry store that holds the services.
const Store = "services"

// Scheduler holds all services, their instances and the running deployments. It is not safe for concurrent use.
type Scheduler struct {
	driver         *driver.Driver
	policy         placement.Policy
	timers         timers.Queue
	events         []Event
	offers         []*mesos.Offer // received since the last Tick
	backupQueue    volumeops.BackupQueue
	failingBackups map[string]bool
	volumeWork     bool
	lastSettled    time.Time
	tookOver       time.Time // when this scheduler took over running instances, if it did
	// secretsRolled is false until the first RollSecrets. The previous leader may have stored a secret and then failed.
	secretsRolled bool
	pulling       bool // see EnablePulls
	pinning       bool // see EnablePins

	services     map[string]*Service // by ID
	groups       map[string]Group
	tree         idTree // the IDs of all services and groups
	servicePorts portUsers
	problems     map[string]string // quarantine reasons by service ID, and read errors by entry key

	deployments      []*Deployment        // oldest first
	dirtyDeployments map[*Deployment]bool // deployments whose current step may have finished
	past             []past               // earlier versions, oldest first
	last             time.Time            // timestamp of the latest version

	tasks    map[string]*Instance // by Instance.Task
	members  map[string]*Instance // pods' instances, by the task IDs of their containers
	releases releases
	moving   map[string]*Service      // services that have moves, by ID
	backups  map[string]*backupRecord // by service ID
	recovery *recovery                // nil unless the state was recently recovered

	recovered time.Time // see recoveredKey

	changed         map[string]bool     // IDs of the services that must be reconciled
	starting        map[string]*Service // services that wait for offers, by ID
	demand          demand
	revocableDemand map[string]bool            // the revocable services that need offers
	agents          map[string]*placement.Node // agents seen in offers since the Scheduler was created, by ID

	modes

	undeleted map[string]*Instance // by instance ID; see RecordUndeleted
	orphans   orphanUsage
}

// Service is an app or pod with its instances.
type Service struct {
	App          *app.App             // the latest definition; nil if the service is being deleted
	Active       *app.App             // definition in effect, or nil; a deployment sets it to App
	Instances    map[string]*Instance // by Instance.Task
	Delay        time.Duration        // the current backoff
	BackoffUntil time.Time            // end of the launch backoff; no task starts before this time
	LastFailure  *Failure

	id          string
	versions    []*app.App  // oldest first
	marks       []mark      // the number and stability of each entry of versions
	deployment  *Deployment // the deployment that is changing the service, or nil
	failures    placement.Failures
	problem     string   // why the service is quarantined, or ""
	checked     *app.App // the definition that was last validated
	placeholder *app.App // substitute for a stored definition that cannot be read

	wasHealthy bool // see recordHealthy
	wasTenant  bool // see recordTenant

	groupVolumeHosts  map[string][]string // see groupvolumes.go
	groupVolumeSwitch *GroupVolumeSwitch  // the last one, or nil

	lookups      []*TagLookup // those that are running
	retryLookups bool         // a launch or pull has failed since the last lookups

	tagPulls map[string]map[string]time.Time // by tag and agent ID; see recordHostPull

	pulls        map[string]*pullState // by agent ID
	moves        []*Move               // oldest first
	usage        quotaUsage
	layers       map[string]*layer // by ID
	placed       locations[*Instance]
	placedLayers locations[*layer]
	scope        scope
	autoscaler   autoscaler
	rebalancer   rebalancer
	rollout      *rollout // nil unless the last update had waves
	serviceModes
	convergence
}

// convergence caches the result of the last reconciliation (converge) of a service. It is not persisted.
type convergence struct {
	open      []*slot // existing instance slots that are ready for a new task
	missing   int     // number of instance slots that may be created for new tasks
	openPorts int     // number of ports that a new instance must open; see countOpenPorts
	steady    bool    // no instance is being replaced or stopped
	unready   int     // number of reachable slots without a ready instance; valid only if steady is true
	deferred  int     // status updates since the last converge; see convergeSoon
	timer     *timers.Timer
	recheck   time.Time // an additional time at which to reconcile the service; zero if there is none

	global        *globalState    // nil unless the service is global
	canaryIndexes map[int]bool    // indexes whose instances are replaced by canaries
	unresponsive  map[string]bool // see unresponsiveFor
	neverHealthy  bool            // see updateNeverHealthy

	since    time.Time                    // when the service began to wait for offers
	wants    map[want]bool                // the offers that the service is waiting for
	refusals map[string]placement.Refusal // why each agent's offer was unsuitable, by agent ID
	madeRoom time.Time                    // when an unhealthy instance was last killed
}

// New restores a Scheduler from its stored entries. The seed must be unique, because IDs are generated from it.
// Entries that cannot be read are reported by Problems, so the error is always nil.
func New(seed [32]byte, entries map[string][]byte, policy placement.Policy) (*Scheduler, error) {
	d := driver.New("marathon", Store, seed)
	s := &Scheduler{
		failingBackups: map[string]bool{}, driver: d, policy: policy,
		services: map[string]*Service{}, groups: map[string]Group{}, problems: map[string]string{},
		dirtyDeployments: map[*Deployment]bool{}, tasks: map[string]*Instance{}, members: map[string]*Instance{},
		releases: releases{
			map[string]*release{}, map[string]*release{}, map[string]map[*release]bool{}, map[string]uint64{},
		},
		changed: map[string]bool{}, starting: map[string]*Service{}, demand: demand{driver: d, roles: map[string]int{}, agents: map[want]int{}}, revocableDemand: map[string]bool{},
		agents: map[string]*placement.Node{},
		moving: map[string]*Service{}, backups: map[string]*backupRecord{}, undeleted: map[string]*Instance{},
	}
	s.modes = modes{globals: map[string]bool{}, autoscaled: map[string]bool{}, rebalancing: map[string]bool{}}
	s.load(entries)
	s.loadUsage()
	return s, nil
}

// Framework returns the FrameworkInfo to subscribe with. DNS names are derived from the framework's name.
func (s *Scheduler) Framework() *mesos.FrameworkInfo { return s.driver.Framework() }

// Idle reports whether the scheduler has no work, and therefore does not need to subscribe as a framework.
func (s *Scheduler) Idle() bool { return len(s.services)+len(s.releases.byID) == 0 }

// Handle applies an event from the framework's subscription. The scheduler reacts to all accumulated events in the next
// call of Tick.
func (s *Scheduler) Handle(now time.Time, e *scheduler.Event) {
	s.advanceRecovery(now)
	s.driver.Handle(now, e)
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		s.offers = append(s.offers, e.GetOffers().GetOffers()...)
	case scheduler.Event_RESCIND:
		id := e.GetRescind().GetOfferId().GetValue()
		s.offers = slices.DeleteFunc(s.offers, func(o *mesos.Offer) bool { return o.GetId().GetValue() == id })
	case scheduler.Event_SUBSCRIBED:
		s.offers = nil
	case scheduler.Event_UPDATE:
		s.handleStatus(now, e.GetUpdate().GetStatus())
	}
}

// FrameworkRemoved notifies the Scheduler that its framework and all of its tasks have been removed. Instances keep
// their volumes, because reservations belong to a role and not to the framework.
func (s *Scheduler) FrameworkRemoved(now time.Time) {
	for _, i := range s.tasks {
		// Status updates were lost, so a task may already have written to the instance's new volumes.
		if i.Provisional, i.Unverified = false, i.Unverified || i.Provisional; !i.Dormant {
			i.State = mesos.TaskState_TASK_KILLED.String()
		}
		s.suspend(s.services[i.Service], i)
	}
	s.offers = nil
	s.driver.FrameworkRemoved()
}

// Tick acts on the events since the last Tick, and on the deadlines that have passed.
func (s *Scheduler) Tick(now time.Time) {
	if !s.secretsRolled {
		s.RollSecrets(now) // the request that changed the secret has reported the warnings, or has failed
	}
	s.settle(now)
	if offers := s.offers; len(offers) > 0 {
		s.offers = nil
		s.place(now, offers)
		s.settle(now)
	}
	s.driver.WantRevocable(now, len(s.revocableDemand) > 0)
	s.driver.Tick(now, s.wantedRoles())
}

// Deadline returns when Tick must be called next, or the zero time if nothing is scheduled.
func (s *Scheduler) Deadline() time.Time {
	return driver.Earliest(s.timers.Next(), s.driver.Deadline())
}

// TakeOutput returns and clears the pending output. The entries must be stored before the calls are sent.
func (s *Scheduler) TakeOutput() ([]*registry.Entry, []*scheduler.Call, []Event) {
	writes, calls := s.driver.TakeOutput()
	events := s.events
	s.events = nil
	return writes, calls, events
}

// settle reconciles the changed services and advances their deployments, repeating until nothing changes.
func (s *Scheduler) settle(now time.Time) {
	if now.Before(s.lastSettled) { // the clock was set back, so the timers are too far ahead
		for id := range s.services {
			s.changed[id] = true
		}
	}
	if s.lastSettled.IsZero() && len(s.tasks) > 0 {
		s.tookOver = now
	}
	s.lastSettled = now
	s.timers.FireDue(now)
	s.advanceRecovery(now)
	s.applyEvacuations(now)
	for len(s.changed)+len(s.dirtyDeployments) > 0 {
		ids := slices.Sorted(maps.Keys(s.changed))
		// Allocate a new map, because a cleared map keeps its capacity and stays slow to iterate.
		s.changed = map[string]bool{}
		for _, id := range ids {
			if sv := s.services[id]; sv != nil {
				s.converge(now, sv)
				s.recordUsage(sv)
				s.narrowScope(sv)
				s.markStable(now, sv)
				s.stir(sv.deployment)
			} else {
				s.policy.Ledger.Set(quotaAccount(id), tenant.Amounts{})
			}
		}
		s.advance(now)
	}
	s.armPolls(now)
}

// applyEvacuations updates the evacuation state of the instances on each agent whose drain or maintenance has begun or
// ended.
func (s *Scheduler) applyEvacuations(now time.Time) {
	agents := s.driver.EvacuationChanges(now)
	if len(agents) == 0 {
		return
	}
	for _, i := range s.tasks {
		if agents[i.Agent] {
			i.evacuation, s.changed[i.Service] = s.driver.Evacuation(i.Agent), true
			s.services[i.Service].locate(i)
		}
	}
}

// version returns a new version timestamp, which is later than all previous versions.
func (s *Scheduler) version(now time.Time) string {
	if now = now.Truncate(time.Millisecond); !now.After(s.last) {
		now = s.last.Add(time.Millisecond)
	}
	s.last = now
	return app.Timestamp(now)
}
