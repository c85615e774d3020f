package task

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Prepared is a task about to be launched, in the form its agent gets it. Resources that
// are no resources are empty here; why is told when what is checked before them is right.
type Prepared struct {
	Info         *mesos.TaskInfo
	Resources    resource.Set // allocated
	ResourcesErr error
	Executor     resource.Set // of its executor, allocated
	ExecutorErr  error
}

// Group is a task group about to be launched.
type Group struct {
	Executor     *mesos.ExecutorInfo
	Resources    resource.Set // of the executor, allocated
	ResourcesErr error
	Tasks        []*Prepared
}

// Preparer fills in what the tasks of an ACCEPT may leave out.
type Preparer struct {
	Framework *mesos.FrameworkID // whose tasks they are
	Role      string             // to which their offers are allocated
}

// Task fills in whom a task's resources are allocated to, its executor's framework and
// the type of its health check.
func (p Preparer) Task(info *mesos.TaskInfo) *Prepared {
	if info == nil {
		info = &mesos.TaskInfo{}
	}
	t := &Prepared{Info: copyInfo(info)}
	t.Resources, t.ResourcesErr = p.allocated(info.GetResources())
	t.Info.Resources = t.Resources.Proto()
	if e := info.GetExecutor(); e != nil {
		t.Executor, t.ExecutorErr = p.allocated(e.GetResources())
		t.Info.Executor = p.executor(e, t.Executor)
	}
	if h := info.GetHealthCheck(); h != nil && h.Type == nil {
		t.Info.HealthCheck = guessType(h)
	}
	return t
}

// Group is Task for a group. A task without an executor has the group's.
func (p Preparer) Group(op *mesos.Offer_Operation_LaunchGroup) *Group {
	e := op.GetExecutor()
	if e == nil {
		e = &mesos.ExecutorInfo{}
	}
	g := &Group{}
	g.Resources, g.ResourcesErr = p.allocated(e.GetResources())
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

// allocated returns resources a call names; those that are not said to be allocated
// are allocated to the offers' role.
func (p Preparer) allocated(rs []*mesos.Resource) (resource.Set, error) {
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

// guessType returns a health check with the type its fields suggest, if they do.
func guessType(h *mesos.HealthCheck) *mesos.HealthCheck {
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

// copyInfo returns a task that may be changed; what it refers to is shared.
func copyInfo(t *mesos.TaskInfo) *mesos.TaskInfo {
	return &mesos.TaskInfo{
		Name: t.Name, TaskId: t.TaskId, AgentId: t.AgentId, Resources: t.Resources, Executor: t.Executor,
		Command: t.Command, Container: t.Container, HealthCheck: t.HealthCheck, Check: t.Check, KillPolicy: t.KillPolicy,
		Data: t.Data, Labels: t.Labels, Discovery: t.Discovery, MaxCompletionTime: t.MaxCompletionTime, Limits: t.Limits,
		AgentRunsChecks: t.AgentRunsChecks,
	}
}
