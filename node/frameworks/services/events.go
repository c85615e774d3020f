package services

import (
	"reflect"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/offers/mesos"
)

// Event reports a change to the clients of the API. The values that an Event points to are never modified.
type Event struct {
	Type       string // Marathon's name for the event
	Message    string
	Instance   *Instance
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

func statusUpdate(i *Instance, status *mesos.TaskStatus) Event {
	c := *i
	return Event{Type: "status_update_event", Instance: &c, Message: status.GetMessage()}
}

func healthChanged(i *Instance) Event {
	c := *i
	return Event{Type: "health_status_changed_event", Instance: &c}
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
		c := *i
		u.emit(Event{Type: InstanceInactive, Instance: &c})
	}
}
