package view

import (
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/protocol"
)

// Events returns a snapshot of the view as a list of events. The list consists of a reset event, the view's contents in
// a deterministic order, and a synced marker. Applying these events to another view makes that view equal to this one.
func (v *View) Events() []*protocol.ViewEvent {
	out := []*protocol.ViewEvent{{Event: &protocol.ViewEvent_Reset_{Reset_: &protocol.Reset{}}}}
	add := func(e *protocol.ViewEvent) { out = append(out, e) }
	if v.master != nil {
		add(&protocol.ViewEvent{Event: &protocol.ViewEvent_Master_{Master: v.master}})
	}
	for _, w := range v.Weights() {
		add(WeightEvent(w))
	}
	for _, c := range v.quotas.values() {
		add(QuotaEvent(c))
	}
	for _, a := range v.recovered.values() {
		add(&protocol.ViewEvent{Event: &protocol.ViewEvent_RecoveredAgent{RecoveredAgent: a}})
	}
	for _, a := range v.agents.values() {
		add(AgentEvent(a))
	}
	for _, id := range v.unreachable.keys() {
		add(AgentRemovedEvent(id, v.UnreachableSince(id)))
	}
	for _, f := range v.completed.values() {
		f.events(add)
		add(FrameworkRemovedEvent(f.id))
	}
	for _, f := range v.frameworks.values() {
		f.events(add)
	}
	v.formerHostEvents(add)
	for _, e := range v.executors.values() {
		add(ExecutorEvent(e))
	}
	for _, o := range v.offers.values() {
		add(OfferEvent(o))
	}
	for _, o := range v.inverse.values() {
		add(InverseOfferEvent(o))
	}
	if v.maintenance != nil {
		add(MaintenanceEvent(v.maintenance))
	}
	for _, o := range v.operations.values() {
		add(OperationEvent(o))
	}
	return append(out, &protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
}

func (f *framework) events(add func(*protocol.ViewEvent)) {
	if f.state != nil {
		add(FrameworkEvent(f.state))
	}
	for _, t := range f.completed.values() {
		add(TaskEvent(t, nil, false))
		add(TaskRemovedEvent(f.id, t.GetTaskId().GetValue(), true))
	}
	for _, id := range f.unreachableOrder {
		t, _ := f.unreachable.get(id)
		add(TaskEvent(t, nil, true))
	}
	for _, t := range f.tasks.values() {
		add(TaskEvent(t, nil, false))
	}
}

// MasterEvent returns the event that identifies the current leader.
func MasterEvent(m *protocol.ViewEvent_Master) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Master_{Master: m}}
}

// AgentEvent returns the event for an agent that was admitted or has changed.
func AgentEvent(a *master.Response_GetAgents_Agent) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Agent{Agent: a}}
}

// AgentRemovedEvent returns the event for an agent that is no longer registered. If since is not nil, the agent became
// unreachable at that time.
func AgentRemovedEvent(id string, since *mesos.TimeInfo) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_AgentRemoved_{AgentRemoved: &protocol.ViewEvent_AgentRemoved{
		AgentId: &mesos.AgentID{Value: &id}, Unreachable: new(since != nil), UnreachableTime: since}}}
}

// RecoveredAgentEvent returns the event for an agent that is in the registry but has not re-registered yet.
func RecoveredAgentEvent(a *mesos.AgentInfo) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_RecoveredAgent{RecoveredAgent: a}}
}

// FrameworkEvent returns the event for a new or changed framework.
func FrameworkEvent(f *master.Response_GetFrameworks_Framework) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Framework{Framework: f}}
}

// FrameworkRemovedEvent returns the event for a framework that has completed.
func FrameworkRemovedEvent(id string) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_FrameworkRemoved_{
		FrameworkRemoved: &protocol.ViewEvent_FrameworkRemoved{FrameworkId: &mesos.FrameworkID{Value: &id}}}}
}

// TaskEvent returns the event for a new or changed task. The argument status is the update that caused the change, or
// nil.
func TaskEvent(t *mesos.Task, status *mesos.TaskStatus, unreachable bool) *protocol.ViewEvent {
	// Use a single memory allocation for all parts of the event, because a re-registering agent causes one event per
	// task.
	e := &struct {
		event protocol.ViewEvent
		kind  protocol.ViewEvent_Task
		task  protocol.ViewEvent_TaskUpdated
	}{}
	e.task.Task, e.task.Status = t, status
	if unreachable {
		e.task.Unreachable = new(true)
	}
	e.kind.Task = &e.task
	e.event.Event = &e.kind
	return &e.event
}

// TaskRemovedEvent returns the event for a removed task. If completed is true, the view keeps the task in its history.
func TaskRemovedEvent(framework, task string, completed bool) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_TaskRemoved_{TaskRemoved: &protocol.ViewEvent_TaskRemoved{
		FrameworkId: &mesos.FrameworkID{Value: &framework}, TaskId: &mesos.TaskID{Value: &task}, Completed: new(completed)}}}
}

// HistoryEvent returns the event for tasks that terminated before the current leader was elected.
func HistoryEvent(h *protocol.History) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_History{History: h}}
}

// WeightEvent returns the event that sets a role's weight.
func WeightEvent(w *mesos.WeightInfo) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Role{Role: &mesos.Role{Name: new(w.GetRole()), Weight: w.Weight}}}
}

// QuotaEvent returns the event that sets a role's quota, or removes it if c has no guarantees or limits.
func QuotaEvent(c *quota.QuotaConfig) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Quota{Quota: c}}
}

// OfferEvent returns the event for an outstanding offer.
func OfferEvent(o *mesos.Offer) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Offer{Offer: o}}
}

// OfferRemovedEvent returns the event for an offer that was accepted, declined or rescinded.
func OfferRemovedEvent(id string) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_OfferRemoved_{
		OfferRemoved: &protocol.ViewEvent_OfferRemoved{OfferId: &mesos.OfferID{Value: &id}}}}
}

// OperationEvent returns the event for a new or changed operation.
func OperationEvent(o *mesos.Operation) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Operation{Operation: o}}
}

// OperationRemovedEvent returns the event for an operation that is terminal and acknowledged.
func OperationRemovedEvent(agent string, uuid []byte) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_OperationRemoved_{OperationRemoved: &protocol.ViewEvent_OperationRemoved{
		AgentId: &mesos.AgentID{Value: &agent}, OperationUuid: uuid}}}
}

// InverseOfferEvent returns the event for an outstanding inverse offer.
func InverseOfferEvent(o *mesos.InverseOffer) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_InverseOffer{InverseOffer: o}}
}

// InverseOfferRemovedEvent returns the event for an inverse offer that was answered or rescinded.
func InverseOfferRemovedEvent(id string) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_InverseOfferRemoved{
		InverseOfferRemoved: &protocol.ViewEvent_OfferRemoved{OfferId: &mesos.OfferID{Value: &id}}}}
}

// MaintenanceEvent returns the event that carries the maintenance schedule and the frameworks' responses to it.
func MaintenanceEvent(e *protocol.ViewEvent_Maintenance) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Maintenance_{Maintenance: e}}
}

// ExecutorEvent returns the event for an executor. The executor's info must include its framework ID.
func ExecutorEvent(e *master.Response_GetExecutors_Executor) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_Executor{Executor: e}}
}

// ExecutorRemovedEvent returns the event for an executor that has terminated.
func ExecutorRemovedEvent(framework, agent, executor string) *protocol.ViewEvent {
	return &protocol.ViewEvent{Event: &protocol.ViewEvent_ExecutorRemoved_{ExecutorRemoved: &protocol.ViewEvent_ExecutorRemoved{
		FrameworkId: &mesos.FrameworkID{Value: &framework}, AgentId: &mesos.AgentID{Value: &agent},
		ExecutorId: &mesos.ExecutorID{Value: &executor}}}}
}
