package services

import (
	"encoding/hex"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
	"muster/offers/timers"
)

// Scheduler holds all services, their instances and the deployments under way.
type Scheduler struct {
	random       *rand.ChaCha8
	services     map[string]*Service // by ID
	tasks        map[string]*Instance
	members      map[string]*Instance // pods' instances, by the tasks of their containers
	deployments  []*Deployment        // oldest first
	stirred      map[*Deployment]bool // whose steps may be done
	groups       map[string]Group     // that have properties
	past         []past               // oldest first
	releasing    map[string]*Instance // whose volumes are to be given up, by ID
	servicePorts portUsers            // which services use each
	changed      map[string]bool      // services to be looked at
	starting     map[string]*Service  // that want to start instances
	timers       timers.Queue
	agents       map[string]*node // that were offered since this Scheduler began, by agent ID
	roles        []string         // subscribed to, sorted
	offered      map[string]bool  // roles to which offers are made
	more         bool             // something has begun to want offers, which may have been declined before
	subscribed   bool
	reconcile    time.Time // when the tasks are asked for next
	last         time.Time // of the last version, which are all different
	writes       driver.Set
	calls        []*scheduler.Call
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
	starts     int                // instances that it wants to start now
	since      time.Time          // when it began to want some
	madeRoom   time.Time          // when one has ended for its health last
	refusals   map[string]Refusal // why it did not start any on an offer since then, by agent ID
	tally      tally              // of its instances, while it is placed
}

// Store is the registry's store that services are in.
const Store = "services"

// retry is how often what was not answered is asked for again.
const retry = 30 * time.Second

// New returns the Scheduler that the entries describe. seed makes IDs unlike those of any other.
func New(seed [32]byte, entries map[string][]byte) (*Scheduler, error) {
	s := &Scheduler{
		random: rand.NewChaCha8(seed), services: map[string]*Service{}, tasks: map[string]*Instance{}, members: map[string]*Instance{},
		groups: map[string]Group{}, releasing: map[string]*Instance{}, changed: map[string]bool{}, stirred: map[*Deployment]bool{}, starting: map[string]*Service{}, agents: map[string]*node{}, writes: driver.Of(Store), roles: []string{"*"},
	}
	if err := s.load(entries); err != nil {
		return nil, err
	}
	for id, sv := range s.services {
		s.changed[id] = true
		for _, a := range []*app.App{sv.App, sv.Active} {
			if a != nil {
				s.roles = append(s.roles, a.Role)
			}
		}
	}
	slices.Sort(s.roles)
	s.roles = slices.Compact(s.roles)
	return s, nil
}

// Framework is what the Scheduler subscribes as. Mesos-DNS makes names of the framework's.
func (s *Scheduler) Framework() *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{
		User: proto.String("root"), Name: proto.String("marathon"), Roles: slices.Clone(s.roles),
		Principal: proto.String(acl.Services), FailoverTimeout: proto.Float64((7 * 24 * time.Hour).Seconds()), Checkpoint: proto.Bool(true),
	}
	for _, c := range []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_MULTI_ROLE, mesos.FrameworkInfo_Capability_PARTITION_AWARE, mesos.FrameworkInfo_Capability_GPU_RESOURCES,
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE, mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT, mesos.FrameworkInfo_Capability_REGION_AWARE,
	} {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: c.Enum()})
	}
	return info
}

// Idle: there is nothing that a framework would be needed for.
func (s *Scheduler) Idle() bool { return len(s.services)+len(s.releasing) == 0 }

// Handle takes an event of the framework's subscription. What follows from several is done by the next Tick.
func (s *Scheduler) Handle(now time.Time, e *scheduler.Event) {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		s.subscribed, s.reconcile = true, now
		s.more, s.offered = true, map[string]bool{} // what was revived and suppressed before may not count any more
		for _, role := range s.roles {
			s.offered[role] = true
		}
	case scheduler.Event_OFFERS:
		s.settle(now)
		s.place(now, e.GetOffers().GetOffers())
	case scheduler.Event_UPDATE:
		s.update(now, e.GetUpdate().GetStatus())
	case scheduler.Event_FAILURE:
		if e.GetFailure().GetExecutorId() != nil {
			return
		}
		for _, i := range s.tasks { // a leader that never heard an agent tells of its tasks only when it is asked
			if !i.heard && i.Agent == e.GetFailure().GetAgentId().GetValue() {
				s.reconcile = now
			}
		}
	}
}

// Lost is told when the framework is no more, and with it its tasks.
func (s *Scheduler) Lost(now time.Time) {
	for _, i := range s.tasks {
		s.forget(i)
	}
	s.subscribed = false
}

// Tick does what is due.
func (s *Scheduler) Tick(now time.Time) {
	s.settle(now)
	if s.subscribed && !now.Before(s.reconcile) {
		s.ask(now)
	}
	s.adjustOffers()
}

// Deadline is when Tick is due next; zero: it is not.
func (s *Scheduler) Deadline() time.Time {
	next := s.timers.Next()
	if s.subscribed && len(s.tasks) > 0 && (next.IsZero() || s.reconcile.Before(next)) {
		next = s.reconcile
	}
	return next
}

// Take returns what is to be done: the entries are written before the calls are made.
func (s *Scheduler) Take() ([]*registry.Entry, []*scheduler.Call, []Event) {
	calls, events := s.calls, s.events
	s.calls, s.events = nil, nil
	return s.writes.Take(), calls, events
}

func (s *Scheduler) call(c *scheduler.Call) { s.calls = append(s.calls, c) }

// settle leads all services that have changed to what they are to be, and deployments on.
func (s *Scheduler) settle(now time.Time) {
	s.timers.Due(now)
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

// ask has the cluster tell the state of every task. One that nobody knows has ended.
func (s *Scheduler) ask(now time.Time) {
	s.reconcile = now.Add(10 * time.Minute)
	var tasks []*scheduler.Call_Reconcile_Task
	for _, id := range slices.Sorted(maps.Keys(s.tasks)) {
		i := s.tasks[id]
		if i.Dormant {
			continue
		}
		if !i.heard {
			s.reconcile = now.Add(retry)
		}
		for _, task := range i.live() {
			tasks = append(tasks, &scheduler.Call_Reconcile_Task{TaskId: taskID(task), AgentId: &mesos.AgentID{Value: &i.Agent}})
		}
	}
	if len(tasks) > 0 {
		s.call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{Tasks: tasks}})
	}
}

// adjustOffers asks for offers to the roles of what is to start, and for none to the others.
func (s *Scheduler) adjustOffers() {
	if !s.subscribed {
		return
	}
	wanted := map[string]bool{}
	for _, sv := range s.starting {
		wanted[sv.Active.Role] = true
	}
	for _, i := range s.releasing {
		wanted[i.Role] = true
	}
	var revive, suppress []string
	for _, role := range slices.Sorted(maps.Keys(wanted)) {
		if !slices.Contains(s.roles, role) {
			s.subscribeTo(role)
		} else if !s.offered[role] || s.more {
			revive = append(revive, role)
		}
		s.offered[role] = true
	}
	for _, role := range s.roles {
		if s.offered[role] && !wanted[role] {
			suppress = append(suppress, role)
			delete(s.offered, role)
		}
	}
	if len(revive) > 0 {
		s.call(&scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), Revive: &scheduler.Call_Revive{Roles: revive}})
	}
	if len(suppress) > 0 {
		s.call(&scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum(), Suppress: &scheduler.Call_Suppress{Roles: suppress}})
	}
	s.more = false
}

// subscribeTo adds a role to the framework's.
func (s *Scheduler) subscribeTo(role string) {
	quiet := slices.DeleteFunc(slices.Clone(s.roles), func(r string) bool { return s.offered[r] })
	s.roles = append(s.roles, role)
	slices.Sort(s.roles)
	s.call(&scheduler.Call{Type: scheduler.Call_UPDATE_FRAMEWORK.Enum(), UpdateFramework: &scheduler.Call_UpdateFramework{FrameworkInfo: s.Framework(), SuppressedRoles: quiet}})
}

// uuid returns a new one.
func (s *Scheduler) uuid() string {
	var b [16]byte
	_, _ = s.random.Read(b[:]) // it never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	h := hex.EncodeToString(b[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// version returns a timestamp that no version had before.
func (s *Scheduler) version(now time.Time) string {
	if now = now.Truncate(time.Millisecond); !now.After(s.last) {
		now = s.last.Add(time.Millisecond)
	}
	s.last = now
	return app.Timestamp(now)
}

func taskID(id string) *mesos.TaskID { return &mesos.TaskID{Value: &id} }
