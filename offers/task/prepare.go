package task

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Prepared is a task that is about to be launched, in the form that is sent to its agent.
//
// If the task's resources are invalid, they are left empty and the error is stored. Validation reports that error
// later, so that the checks run in the expected order.
type Prepared struct {
	Info         *mesos.TaskInfo
	Resources    resource.Set // the task's resources, allocated to a role
	ResourcesErr error
	Executor     resource.Set // the executor's resources, allocated to a role
	ExecutorErr  error
}

// Group is a task group about to be launched.
type Group struct {
	Executor     *mesos.ExecutorInfo
	Resources    resource.Set // the executor's resources, allocated to a role
	ResourcesErr error
	Tasks        []*Prepared
}

// Preparer fills in the optional fields of the tasks in an ACCEPT call.
type Preparer struct {
	Framework *mesos.FrameworkID // the framework that launches the tasks
	Role      string             // the role to which the accepted offers are allocated
}

// Task returns a copy of info with defaults for the resources' allocation role, the executor's framework ID and the
// health check's type.
func (p Preparer) Task(info *mesos.TaskInfo) *Prepared {
	if info == nil {
		info = &mesos.TaskInfo{}
	}
	t := &Prepared{Info: copyInfo(info)}
	t.Resources, t.ResourcesErr = p.parseAllocated(info.GetResources())
	t.Info.Resources = t.Resources.ProtoLike(info.GetResources())
	if e := info.GetExecutor(); e != nil {
		t.Executor, t.ExecutorErr = p.parseAllocated(e.GetResources())
		t.Info.Executor = p.executor(e, t.Executor)
	}
	if h := info.GetHealthCheck(); h != nil && h.Type == nil {
		t.Info.HealthCheck = inferHealthCheckType(h)
	}
	return t
}

// Group prepares each task of a task group. Tasks without an executor get the group's executor.
func (p Preparer) Group(op *mesos.Offer_Operation_LaunchGroup) *Group {
	e := op.GetExecutor()
	if e == nil {
		e = &mesos.ExecutorInfo{}
	}
	g := &Group{}
	g.Resources, g.ResourcesErr = p.parseAllocated(e.GetResources())
	g.Executor = p.executor(e, g.Resources)
	for _, info := range op.GetTaskGroup().GetTasks() {
		t := p.Task(info)
		if t.Info.Executor == nil {
			t.Info.Executor, t.Executor = g.Executor, g.Resources
		}
		g.Tasks = append(g.Tasks, t)
	}
	return g
}

// parseAllocated parses rs, and allocates any resources without allocation info to the offers' role.
func (p Preparer) parseAllocated(rs []*mesos.Resource) (resource.Set, error) {
	set, err := resource.FromProto(rs)
	if err != nil {
		return resource.Set{}, err
	}
	if len(set.AllocatedRoles()) == 0 {
		return set.Allocate(p.Role), nil
	}
	if none := set.AllocatedTo(""); !none.Empty() {
		return set.Sub(none).Add(none.Allocate(p.Role)), nil
	}
	return set, nil
}

func (p Preparer) executor(e *mesos.ExecutorInfo, res resource.Set) *mesos.ExecutorInfo {
	c := &mesos.ExecutorInfo{
		Type: e.Type, ExecutorId: e.ExecutorId, FrameworkId: e.FrameworkId, Command: e.Command, Container: e.Container,
		Resources: res.Proto(), Name: e.Name, Source: e.Source, Data: e.Data, Discovery: e.Discovery,
		ShutdownGracePeriod: e.ShutdownGracePeriod, Labels: e.Labels,
	}
	if c.FrameworkId == nil {
		c.FrameworkId = p.Framework
	}
	return c
}

// inferHealthCheckType returns a copy of h with the type filled in. The type is inferred from the fields that are set,
// and stays unset if these fields are ambiguous.
func inferHealthCheckType(h *mesos.HealthCheck) *mesos.HealthCheck {
	c := &mesos.HealthCheck{
		DelaySeconds: h.DelaySeconds, IntervalSeconds: h.IntervalSeconds, TimeoutSeconds: h.TimeoutSeconds,
		ConsecutiveFailures: h.ConsecutiveFailures, GracePeriodSeconds: h.GracePeriodSeconds,
		Command: h.Command, Http: h.Http, Tcp: h.Tcp,
	}
	switch {
	case h.Command != nil && h.Http == nil:
		c.Type = mesos.HealthCheck_COMMAND.Enum()
	case h.Http != nil && h.Command == nil:
		c.Type = mesos.HealthCheck_HTTP.Enum()
	}
	return c
}

// copyInfo returns a shallow copy of t.
func copyInfo(t *mesos.TaskInfo) *mesos.TaskInfo {
	return &mesos.TaskInfo{
		Name: t.Name, TaskId: t.TaskId, AgentId: t.AgentId, Resources: t.Resources, Executor: t.Executor,
		Command: t.Command, Container: t.Container, HealthCheck: t.HealthCheck, Check: t.Check, KillPolicy: t.KillPolicy,
		Data: t.Data, Labels: t.Labels, Discovery: t.Discovery, MaxCompletionTime: t.MaxCompletionTime, Limits: t.Limits,
		AgentRunsChecks: t.AgentRunsChecks, InitSteps: t.InitSteps,
	}
}
