package services

import (
	"muster/offers/mesos"
)

// Event is something that others may want to know. What it points to is not modified.
type Event struct {
	Type       string // as Marathon names it
	Instance   *Instance
	Message    string
	Deployment *Deployment
}

func (s *Scheduler) emit(e Event) { s.events = append(s.events, e) }

func statusUpdate(i *Instance, status *mesos.TaskStatus) Event {
	c := *i
	return Event{Type: "status_update_event", Instance: &c, Message: status.GetMessage()}
}

func healthChanged(i *Instance) Event {
	c := *i
	return Event{Type: "health_status_changed_event", Instance: &c}
}

func (s *Scheduler) emitDeployment(kind string, d *Deployment) {
	c := *d
	s.emit(Event{Type: kind, Deployment: &c})
}
