package services

import (
	"reflect"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/mesos"
)

// Event reports a change to the clients of the API. The values that an Event points to are never modified.
type Event struct {
	Type       string // Marathon's name for the event
	Message    string
	Instance   *EventInstance
	Deployment *Deployment
	Service    string          // service ID, set for events about a whole service
	App        *definition.App // for health check events, the definition of the checked service

	VolumeWork bool          // not for clients: moves, searches or due backups have changed
	FailedMove *storage.Move // not for clients: the ID, kind and service of a move or restore that has failed
	Pull       *Pull         // if set, the event is a request to the scheduler's caller and not for clients
	TagLookup  *TagLookup    // like Pull
}

const deploymentFailed = "deployment_failed"

func (s *state) emit(e Event) {
	s.events = append(s.events, e)
}

// EventInstance has the fields of an Instance that events report. It is a quarter of its size.
type EventInstance struct {
	Service, Task, Version string
	Index                  int
	Agent, Host            string
	Ports                  []uint64 // nil for an instance without a task
	Addresses              []string
	State                  string
	Stopping               bool // KILL has been sent
	Healthy                *bool
	Health                 []HealthResult
}

// ID returns the instance ID.
func (i *EventInstance) ID() string { return placement.InstanceOfTask(i.Task) }

func instanceEvent(kind string, i *Instance, message string) Event {
	e := &EventInstance{
		Service: i.Service, Task: i.Task, Version: i.Version, Index: i.Index, Agent: i.Agent, Host: i.Host,
		Addresses: i.Addresses, State: i.State, Stopping: !i.Killed.IsZero(), Healthy: i.Healthy, Health: i.Health,
	}
	if !i.Dormant {
		e.Ports = i.Ports
	}
	return Event{Type: kind, Instance: e, Message: message}
}

func statusUpdate(i *Instance, status *mesos.TaskStatus) Event {
	return instanceEvent("status_update_event", i, status.GetMessage())
}

func (s *Scheduler) emitDeployment(kind string, d *Deployment, reason string) {
	c := *d
	s.emit(Event{Type: kind, Deployment: &c, Message: reason})
}

// emitHealthChecks reports that a new definition removes or adds health checks. Either definition may be nil.
func (s *Scheduler) emitHealthChecks(before, next *definition.App) {
	if before != nil && next != nil && reflect.DeepEqual(before.HealthChecks, next.HealthChecks) {
		return
	}
	if before != nil && len(before.HealthChecks) > 0 {
		s.emit(Event{Type: "remove_health_check_event", Service: before.ID, App: before})
	}
	if next != nil && len(next.HealthChecks) > 0 {
		s.emit(Event{Type: "add_health_check_event", Service: next.ID, App: next})
	}
}

// InstanceInactive is the event type for an instance that has been unreachable for so long that it will be replaced.
// Marathon sends this event as an instance_changed_event with the condition UnreachableInactive.
const InstanceInactive = "instance_inactive"

// reportInactive emits InstanceInactive when an instance has been unreachable for long enough to be replaced. The event
// is repeated after a failover.
func (u updater) reportInactive(i *Instance) {
	was := i.WasInactive
	i.WasInactive = i.Inactive(u.now, u.Active)
	if i.WasInactive && !was {
		u.emit(instanceEvent(InstanceInactive, i, ""))
	}
}
