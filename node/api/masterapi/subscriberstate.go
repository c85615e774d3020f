package masterapi

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/api"
	"muster/offers/acl/mask"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

// subscriberState tracks the state that has been sent to one subscriber, to distinguish additions from updates.
type subscriberState struct {
	api.Visibility
	agents     map[string]bool
	frameworks map[string]*master.Response_GetFrameworks_Framework
	tasks      map[taskID]mesos.TaskState

	currentView func() (*view.View, error) // nil during the initial sync, whose events are discarded
}

// taskID identifies a task. Task IDs are unique only within a framework.
type taskID struct{ framework, task string }

func newSubscriberState(by api.Visibility, v *view.View) *subscriberState {
	s := &subscriberState{
		Visibility: by,
		agents:     map[string]bool{},
		frameworks: map[string]*master.Response_GetFrameworks_Framework{},
		tasks:      map[taskID]mesos.TaskState{},
	}
	s.syncTo(v)
	return s
}

// syncTo updates s to a new leader's view and returns events for the differences. Agents that have not re-registered
// yet, and their tasks, produce no events.
func (s *subscriberState) syncTo(v *view.View) []*master.Event {
	var events []*master.Event
	tell := func(e ...*master.Event) { events = append(events, e...) }
	agents, frameworks := map[string]bool{}, map[string]bool{}
	for _, a := range v.RecoveredAgents() {
		agents[a.GetId().GetValue()] = true
	}
	for _, a := range v.Agents() {
		agents[a.GetAgentInfo().GetId().GetValue()] = true
		tell(s.agent(a)...)
	}
	for _, id := range slices.Sorted(maps.Keys(s.agents)) {
		if !agents[id] {
			tell(s.agentRemoved(id)...)
		}
	}
	for _, f := range v.Frameworks() {
		frameworks[f.GetFrameworkInfo().GetId().GetValue()] = true
		tell(s.framework(f)...)
	}
	for _, id := range slices.Sorted(maps.Keys(s.frameworks)) {
		if !frameworks[id] {
			tell(s.frameworkRemoved(id)...)
		}
	}
	for _, t := range v.Tasks() {
		tell(s.task(t, nil)...)
	}
	for _, t := range v.UnreachableTasks() {
		tell(s.task(t, nil)...)
	}
	return events
}

// translate converts a view event to Mesos operator events.
func (s *subscriberState) translate(e *protocol.ViewEvent) []*master.Event {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Agent:
		return s.agent(e.Agent)
	case *protocol.ViewEvent_AgentRemoved_:
		return s.agentRemoved(e.AgentRemoved.GetAgentId().GetValue())
	case *protocol.ViewEvent_Framework:
		return s.framework(e.Framework)
	case *protocol.ViewEvent_FrameworkRemoved_:
		return s.frameworkRemoved(e.FrameworkRemoved.GetFrameworkId().GetValue())
	case *protocol.ViewEvent_Task:
		return s.task(e.Task.GetTask(), e.Task.GetStatus())
	case *protocol.ViewEvent_TaskRemoved_:
		delete(s.tasks, taskID{e.TaskRemoved.GetFrameworkId().GetValue(), e.TaskRemoved.GetTaskId().GetValue()})
	}
	return nil
}

func (s *subscriberState) agent(a *master.Response_GetAgents_Agent) []*master.Event {
	id := a.GetAgentInfo().GetId().GetValue()
	if s.agents[id] {
		return nil
	}
	s.agents[id] = true
	if s.LimitedToGroup() {
		a = view.HideReservationsIn(a, s.HidesReservation)
	}
	return []*master.Event{{Type: master.Event_AGENT_ADDED.Enum(), AgentAdded: &master.Event_AgentAdded{Agent: a}}}
}

func (s *subscriberState) agentRemoved(id string) []*master.Event {
	if !s.agents[id] {
		return nil
	}
	delete(s.agents, id)
	return []*master.Event{{Type: master.Event_AGENT_REMOVED.Enum(), AgentRemoved: &master.Event_AgentRemoved{
		AgentId: &mesos.AgentID{Value: new(id)},
	}}}
}

func (s *subscriberState) framework(f *master.Response_GetFrameworks_Framework) []*master.Event {
	id := f.GetFrameworkInfo().GetId().GetValue()
	if !s.Framework(f.GetFrameworkInfo()) {
		return nil
	}
	old := s.frameworks[id]
	s.frameworks[id] = f
	switch {
	case old == nil:
		return []*master.Event{{Type: master.Event_FRAMEWORK_ADDED.Enum(), FrameworkAdded: &master.Event_FrameworkAdded{Framework: s.itemize(f)}}}
	case old.GetActive() != f.GetActive() || old.GetConnected() != f.GetConnected() || !proto.Equal(old.GetFrameworkInfo(), f.GetFrameworkInfo()):
		return []*master.Event{{Type: master.Event_FRAMEWORK_UPDATED.Enum(), FrameworkUpdated: &master.Event_FrameworkUpdated{Framework: s.itemize(f)}}}
	}
	return nil
}

// itemize returns f with the reservations that the subscriber may see. If the leader was just lost, it has only their
// totals.
func (s *subscriberState) itemize(f *master.Response_GetFrameworks_Framework) *master.Response_GetFrameworks_Framework {
	if s.currentView != nil && view.HoldsReservations(f) {
		if v, err := s.currentView(); err == nil {
			f = v.ItemizeReservationsOf(f)
		}
	}
	if s.LimitedToGroup() {
		f = view.HideReservationsIn(f, s.HidesReservation)
	}
	return f
}

func (s *subscriberState) frameworkRemoved(id string) []*master.Event {
	old := s.frameworks[id]
	if old == nil {
		return nil
	}
	delete(s.frameworks, id)
	for key := range s.tasks {
		if key.framework == id {
			delete(s.tasks, key)
		}
	}
	return []*master.Event{{Type: master.Event_FRAMEWORK_REMOVED.Enum(), FrameworkRemoved: &master.Event_FrameworkRemoved{FrameworkInfo: old.GetFrameworkInfo()}}}
}

// task returns the operator event for a new task or for a status change of a known task. A task's state can change
// without a new status, for example when its agent re-registers. The event then carries the latest known status.
func (s *subscriberState) task(t *mesos.Task, status *mesos.TaskStatus) []*master.Event {
	key := taskID{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
	if f := s.frameworks[key.framework]; !s.Unrestricted() && (f == nil || !s.Task(f.GetFrameworkInfo(), t)) {
		return nil
	}
	old, known := s.tasks[key]
	s.tasks[key] = t.GetState()
	if !known {
		if s.Masked() {
			t = mask.Task(t)
		}
		return []*master.Event{{Type: master.Event_TASK_ADDED.Enum(), TaskAdded: &master.Event_TaskAdded{Task: t}}}
	}
	if n := len(t.GetStatuses()); status == nil && n > 0 && old != t.GetState() {
		status = t.GetStatuses()[n-1]
	}
	if status == nil {
		return nil
	}
	return []*master.Event{{Type: master.Event_TASK_UPDATED.Enum(), TaskUpdated: &master.Event_TaskUpdated{
		FrameworkId: t.GetFrameworkId(), Status: status, State: t.State,
	}}}
}
