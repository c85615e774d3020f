package view

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
)

// Compact returns a form of e without the parts that the view already has, or e itself. It must be called before e is
// applied. Messages are immutable, so it compares the large parts only by their addresses.
func (v *View) Compact(e *protocol.ViewEvent) *protocol.ViewEvent {
	switch kind := e.GetEvent().(type) {
	case *protocol.ViewEvent_Task:
		if p := v.taskProgress(kind.Task); p != nil {
			return &protocol.ViewEvent{Event: &protocol.ViewEvent_TaskProgress_{TaskProgress: p}}
		}
	case *protocol.ViewEvent_Agent:
		a, id := kind.Agent, kind.Agent.GetAgentInfo().GetId()
		if old := v.Agent(id.GetValue()); id != nil && old != nil && isSameAgent(old, a) {
			usage := &protocol.ViewEvent_Usage{
				Id: id.Value, Allocated: a.AllocatedResources, Offered: a.OfferedResources,
			}
			return &protocol.ViewEvent{Event: &protocol.ViewEvent_AgentUsage{AgentUsage: usage}}
		}
	case *protocol.ViewEvent_Framework:
		f, id := kind.Framework, kind.Framework.GetFrameworkInfo().GetId()
		if old := v.Framework(id.GetValue()); id != nil && old != nil && isSameFramework(old, f) {
			usage := &protocol.ViewEvent_Usage{
				Id: id.Value, Allocated: f.AllocatedResources, Offered: f.OfferedResources,
			}
			return &protocol.ViewEvent{Event: &protocol.ViewEvent_FrameworkUsage{FrameworkUsage: usage}}
		}
	}
	return e
}

// Expand reverses Compact. The view must equal the one that has compacted e.
func (v *View) Expand(e *protocol.ViewEvent) (*protocol.ViewEvent, error) {
	switch kind := e.GetEvent().(type) {
	case *protocol.ViewEvent_TaskProgress_:
		return v.expandTask(kind.TaskProgress)
	case *protocol.ViewEvent_AgentUsage:
		return v.expandAgent(kind.AgentUsage)
	case *protocol.ViewEvent_FrameworkUsage:
		return v.expandFramework(kind.FrameworkUsage)
	}
	return e, nil
}

func (v *View) activeTask(framework, id string) (t *mesos.Task) {
	if f, ok := v.frameworks.get(framework); ok {
		t, _ = f.tasks.get(id)
	}
	return t
}

// taskProgress returns nil unless u only adds a status to an active task.
func (v *View) taskProgress(u *protocol.ViewEvent_TaskUpdated) *protocol.ViewEvent_TaskProgress {
	t := u.GetTask()
	kept := len(t.GetStatuses()) - 1
	if kept < 0 || t.Statuses[kept] != u.Status || u.Unreachable != nil || t.FrameworkId == nil {
		return nil
	}
	old := v.activeTask(t.FrameworkId.GetValue(), u.Status.GetTaskId().GetValue())
	if old == nil || !isSameLaunch(old, t) {
		return nil
	}
	if kept > len(old.Statuses) || !slices.Equal(old.Statuses[:kept], t.Statuses[:kept]) {
		return nil
	}
	return &protocol.ViewEvent_TaskProgress{
		FrameworkId: t.FrameworkId.Value, Status: u.Status, KeptStatuses: new(uint32(kept)),
		State: t.State, StatusUpdateState: t.StatusUpdateState, StatusUpdateUuid: t.StatusUpdateUuid,
	}
}

func isSameLaunch(a, b *mesos.Task) bool {
	return a.Name == b.Name && a.TaskId == b.TaskId && a.FrameworkId == b.FrameworkId && a.ExecutorId == b.ExecutorId &&
		a.AgentId == b.AgentId && a.Labels == b.Labels && a.Discovery == b.Discovery && a.Container == b.Container &&
		a.HealthCheck == b.HealthCheck && a.KillPolicy == b.KillPolicy && a.User == b.User &&
		slices.Equal(a.Resources, b.Resources) && maps.Equal(a.Limits, b.Limits)
}

func (v *View) expandTask(p *protocol.ViewEvent_TaskProgress) (*protocol.ViewEvent, error) {
	id, kept := p.GetStatus().GetTaskId().GetValue(), p.GetKeptStatuses()
	t := v.activeTask(p.GetFrameworkId(), id)
	if t == nil || kept > uint32(len(t.Statuses)) {
		return nil, fmt.Errorf("the view lacks the earlier state of task %q", id)
	}
	return TaskEvent(&mesos.Task{
		Name: t.Name, TaskId: t.TaskId, FrameworkId: t.FrameworkId, ExecutorId: t.ExecutorId, AgentId: t.AgentId,
		Labels: t.Labels, Discovery: t.Discovery, Container: t.Container, HealthCheck: t.HealthCheck,
		KillPolicy: t.KillPolicy, User: t.User, Resources: t.Resources, Limits: t.Limits,

		State: p.State, Statuses: append(t.Statuses[:kept:kept], p.Status),
		StatusUpdateState: p.StatusUpdateState, StatusUpdateUuid: p.StatusUpdateUuid,
	}, p.Status, false), nil
}

// isSameAgent ignores the usage.
func isSameAgent(a, b *master.Response_GetAgents_Agent) bool {
	return a.AgentInfo == b.AgentInfo && isSameValue(a.Active, b.Active) && isSameValue(a.Deactivated, b.Deactivated) &&
		isSameValue(a.Version, b.Version) && isSameValue(a.Pid, b.Pid) && proto.Equal(a.DrainInfo, b.DrainInfo) &&
		isSameTime(a.RegisteredTime, b.RegisteredTime) && isSameTime(a.ReregisteredTime, b.ReregisteredTime) &&
		isSameTime(a.EstimatedDrainStartTime, b.EstimatedDrainStartTime) &&
		slices.Equal(a.TotalResources, b.TotalResources) && slices.Equal(a.Capabilities, b.Capabilities) &&
		slices.Equal(a.ResourceProviders, b.ResourceProviders) && slices.Equal(a.Withheld, b.Withheld)
}

func isSameValue[T comparable](a, b *T) bool { return a == b || (a != nil && b != nil && *a == *b) }

func isSameTime(a, b *mesos.TimeInfo) bool {
	return a == b || (a != nil && b != nil && isSameValue(a.Nanoseconds, b.Nanoseconds))
}

func (v *View) expandAgent(u *protocol.ViewEvent_Usage) (*protocol.ViewEvent, error) {
	a := v.Agent(u.GetId())
	if a == nil {
		return nil, fmt.Errorf("the view lacks the earlier state of agent %q", u.GetId())
	}
	return AgentEvent(&master.Response_GetAgents_Agent{
		AgentInfo: a.AgentInfo, Active: a.Active, Deactivated: a.Deactivated, Version: a.Version, Pid: a.Pid,
		DrainInfo: a.DrainInfo, RegisteredTime: a.RegisteredTime, ReregisteredTime: a.ReregisteredTime,
		EstimatedDrainStartTime: a.EstimatedDrainStartTime, TotalResources: a.TotalResources,
		Capabilities: a.Capabilities, ResourceProviders: a.ResourceProviders, Withheld: a.Withheld,

		AllocatedResources: u.Allocated, OfferedResources: u.Offered,
	}), nil
}

// isSameFramework ignores the usage.
func isSameFramework(a, b *master.Response_GetFrameworks_Framework) bool {
	return a.FrameworkInfo == b.FrameworkInfo && a.OfferConstraints == b.OfferConstraints &&
		isSameValue(a.Active, b.Active) && isSameValue(a.Connected, b.Connected) &&
		isSameValue(a.Recovered, b.Recovered) && isSameTime(a.RegisteredTime, b.RegisteredTime) &&
		isSameTime(a.ReregisteredTime, b.ReregisteredTime) && isSameTime(a.UnregisteredTime, b.UnregisteredTime) &&
		slices.Equal(a.Offers, b.Offers) && slices.Equal(a.InverseOffers, b.InverseOffers)
}

func (v *View) expandFramework(u *protocol.ViewEvent_Usage) (*protocol.ViewEvent, error) {
	f := v.Framework(u.GetId())
	if f == nil {
		return nil, fmt.Errorf("the view lacks the earlier state of framework %q", u.GetId())
	}
	return FrameworkEvent(&master.Response_GetFrameworks_Framework{
		FrameworkInfo: f.FrameworkInfo, OfferConstraints: f.OfferConstraints, Active: f.Active, Connected: f.Connected,
		Recovered: f.Recovered, RegisteredTime: f.RegisteredTime, ReregisteredTime: f.ReregisteredTime,
		UnregisteredTime: f.UnregisteredTime, Offers: f.Offers, InverseOffers: f.InverseOffers,

		AllocatedResources: u.Allocated, OfferedResources: u.Offered,
	}), nil
}
