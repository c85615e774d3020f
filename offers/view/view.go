package view

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/protocol"
)

// View is the state of the cluster as last published by the leader. The zero value is not usable; call New. A View is
// not safe for concurrent use, but another goroutine may use a clone.
type View struct {
	owner       *owner // token that marks the data that this view may modify in place
	synced      bool
	master      *protocol.ViewEvent_Master // the leader's event, which also carries the history limits
	agents      table[string, *master.Response_GetAgents_Agent]
	recovered   table[string, *mesos.AgentInfo]
	unreachable table[string, *mesos.TimeInfo] // time at which each unreachable agent became unreachable, by agent ID
	frameworks  table[string, *framework]
	completed   frameworkHistory
	ended       map[mesos.TaskState]uint64 // number of completed tasks by state, including evicted tasks
	ends        map[Termination]uint64     // number of completed tasks by state, source and reason
	moves       AgentTransitions
	offers      table[string, *mesos.Offer]
	inverse     table[string, *mesos.InverseOffer]
	maintenance *protocol.ViewEvent_Maintenance // nil if maintenance was never scheduled
	executors   table[string, *master.Response_GetExecutors_Executor]
	operations  table[string, *mesos.Operation] // by agent and UUID
	roles       table[string, *mesos.Role]      // roles that have an explicit weight
	quotas      table[string, *quota.QuotaConfig]

	formerHosts  table[string, string] // hostnames of unreachable and removed agents, by agent ID
	pruneHostsAt int                   // size of formerHosts at which its unused entries are deleted
}

// framework is one framework with its tasks.
type framework struct {
	id               string
	state            *master.Response_GetFrameworks_Framework // nil until the framework's own event arrives
	tasks            table[string, *mesos.Task]
	unreachable      table[string, *mesos.Task]
	unreachableOrder []string                   // IDs of the unreachable tasks, oldest first
	completed        history[*mesos.Task]       // completed tasks by endKey
	ended            map[mesos.TaskState]uint64 // number of completed tasks by state, including evicted tasks
	owner            *owner
}

// New returns an empty view.
func New() *View {
	return &View{owner: new(owner), ended: map[mesos.TaskState]uint64{}, ends: map[Termination]uint64{}}
}

// Clone returns a cheap copy-on-write copy of the view. It must be called by the goroutine that owns v. The copy may be
// passed to another goroutine.
func (v *View) Clone() *View {
	c := *v
	v.owner, c.owner = new(owner), new(owner)
	c.ended, c.ends = maps.Clone(v.ended), maps.Clone(v.ends)
	return &c
}

// framework returns a writable framework with the given ID, creating or copying it if necessary.
func (v *View) framework(id string) *framework {
	f, ok := v.frameworks.get(id)
	switch {
	case !ok:
		f = &framework{id: id, owner: v.owner}
	case f.owner == v.owner:
		return f
	default:
		f = f.copy(v.owner)
	}
	v.frameworks.set(v.owner, id, f)
	return f
}

// copy returns a copy of f that the owner o may modify.
func (f *framework) copy(o *owner) *framework {
	c := *f
	c.unreachableOrder, c.ended, c.owner = slices.Clone(f.unreachableOrder), maps.Clone(f.ended), o
	return &c
}

// Apply applies one event to the view.
func (v *View) Apply(e *protocol.ViewEvent) {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Reset_:
		*v = *New()
	case *protocol.ViewEvent_Synced:
		v.synced = true
	case *protocol.ViewEvent_Master_:
		v.master = e.Master
	case *protocol.ViewEvent_Agent:
		v.applyAgent(e.Agent)
	case *protocol.ViewEvent_AgentRemoved_:
		v.applyAgentRemoved(e.AgentRemoved)
	case *protocol.ViewEvent_Framework:
		v.framework(e.Framework.GetFrameworkInfo().GetId().GetValue()).state = e.Framework
	case *protocol.ViewEvent_FrameworkRemoved_:
		v.applyFrameworkRemoved(e.FrameworkRemoved.GetFrameworkId().GetValue())
	case *protocol.ViewEvent_Task:
		v.applyTask(e.Task)
	case *protocol.ViewEvent_TaskRemoved_:
		v.applyTaskRemoved(e.TaskRemoved)
	case *protocol.ViewEvent_History:
		for _, t := range e.History.GetTasks() {
			if f := v.findWritable(t.GetFrameworkId().GetValue()); f != nil {
				v.addCompleted(f, t)
			}
		}
	case *protocol.ViewEvent_Offer:
		v.offers.set(v.owner, e.Offer.GetId().GetValue(), e.Offer)
	case *protocol.ViewEvent_OfferRemoved_:
		v.offers.delete(v.owner, e.OfferRemoved.GetOfferId().GetValue())
	case *protocol.ViewEvent_InverseOffer:
		v.inverse.set(v.owner, e.InverseOffer.GetId().GetValue(), e.InverseOffer)
	case *protocol.ViewEvent_InverseOfferRemoved:
		v.inverse.delete(v.owner, e.InverseOfferRemoved.GetOfferId().GetValue())
	case *protocol.ViewEvent_Maintenance_:
		v.maintenance = e.Maintenance
	case *protocol.ViewEvent_Operation:
		v.operations.set(v.owner, operationKey(e.Operation.GetAgentId(), e.Operation.GetUuid().GetValue()), e.Operation)
	case *protocol.ViewEvent_OperationRemoved_:
		v.operations.delete(v.owner, operationKey(e.OperationRemoved.GetAgentId(), e.OperationRemoved.GetOperationUuid()))
	case *protocol.ViewEvent_RecoveredAgent:
		id := e.RecoveredAgent.GetId().GetValue()
		v.agents.delete(v.owner, id)
		v.unreachable.delete(v.owner, id)
		v.recovered.set(v.owner, id, e.RecoveredAgent)
	case *protocol.ViewEvent_Role:
		v.roles.set(v.owner, e.Role.GetName(), e.Role)
	case *protocol.ViewEvent_Quota:
		if len(e.Quota.GetGuarantees())+len(e.Quota.GetLimits()) == 0 {
			v.quotas.delete(v.owner, e.Quota.GetRole())
		} else {
			v.quotas.set(v.owner, e.Quota.GetRole(), e.Quota)
		}
	case *protocol.ViewEvent_Executor:
		info := e.Executor.GetExecutorInfo()
		v.executors.set(v.owner, executorKey(info.GetFrameworkId().GetValue(), e.Executor.GetAgentId().GetValue(),
			info.GetExecutorId().GetValue()), e.Executor)
	case *protocol.ViewEvent_ExecutorRemoved_:
		r := e.ExecutorRemoved
		v.executors.delete(v.owner, executorKey(r.GetFrameworkId().GetValue(), r.GetAgentId().GetValue(), r.GetExecutorId().GetValue()))
	}
}

func executorKey(framework, agent, executor string) string {
	return framework + "\x00" + agent + "\x00" + executor
}

func operationKey(agent *mesos.AgentID, uuid []byte) string {
	return agent.GetValue() + "\x00" + string(uuid)
}

func (v *View) applyAgent(a *master.Response_GetAgents_Agent) {
	id := a.GetAgentInfo().GetId().GetValue()
	if _, ok := v.agents.get(id); !ok {
		_, recovered := v.recovered.get(id)
		_, unreachable := v.unreachable.get(id)
		if recovered || unreachable {
			v.moves.Reregistered++
		} else {
			v.moves.Registered++
		}
	}
	v.agents.set(v.owner, id, a)
	v.recovered.delete(v.owner, id)
	v.unreachable.delete(v.owner, id)
}

func (v *View) applyAgentRemoved(r *protocol.ViewEvent_AgentRemoved) {
	id := r.GetAgentId().GetValue()
	v.retainHostname(id, cmp.Or(r.GetHostname(), v.Hostname(id)))
	if _, ok := v.agents.get(id); ok && r.GetUnreachable() {
		v.moves.Unreachable++
	} else if ok {
		v.moves.Removed++
	} else if _, ok := v.recovered.get(id); ok && r.GetUnreachable() {
		v.moves.NotReregistered++
	}
	v.agents.delete(v.owner, id)
	v.recovered.delete(v.owner, id)
	if r.GetUnreachable() {
		v.unreachable.set(v.owner, id, r.GetUnreachableTime())
	} else {
		v.unreachable.delete(v.owner, id)
	}
}

func (v *View) applyFrameworkRemoved(id string) {
	f, ok := v.frameworks.get(id)
	if !ok {
		return
	}
	v.frameworks.delete(v.owner, id)
	if f.state != nil {
		v.completed.add(v.owner, f, int(v.master.GetMaxCompletedFrameworks()))
	}
}

func (v *View) applyTask(u *protocol.ViewEvent_TaskUpdated) {
	id := u.GetTask().GetTaskId().GetValue()
	f := v.framework(u.GetTask().GetFrameworkId().GetValue())
	if !u.GetUnreachable() {
		f.removeUnreachable(id)
		f.tasks.set(f.owner, id, u.GetTask())
		return
	}
	f.tasks.delete(f.owner, id)
	if _, ok := f.unreachable.get(id); !ok {
		f.unreachableOrder = append(f.unreachableOrder, id)
	}
	f.unreachable.set(f.owner, id, u.GetTask())
	for len(f.unreachableOrder) > int(v.master.GetMaxUnreachableTasksPerFramework()) {
		f.removeUnreachable(f.unreachableOrder[0])
	}
}

// removeUnreachable removes a task from the framework's unreachable tasks.
func (f *framework) removeUnreachable(id string) {
	if _, ok := f.unreachable.get(id); ok {
		f.unreachable.delete(f.owner, id)
		i := slices.Index(f.unreachableOrder, id)
		f.unreachableOrder = slices.Delete(f.unreachableOrder, i, i+1)
	}
}

func (v *View) applyTaskRemoved(r *protocol.ViewEvent_TaskRemoved) {
	id := r.GetTaskId().GetValue()
	if _, ok := v.frameworks.get(r.GetFrameworkId().GetValue()); !ok {
		return
	}
	f := v.framework(r.GetFrameworkId().GetValue())
	t, ok := f.tasks.get(id)
	if !ok {
		t, ok = f.unreachable.get(id)
	}
	f.tasks.delete(f.owner, id)
	f.removeUnreachable(id)
	if ok && r.GetCompleted() {
		v.ended[t.GetState()]++
		if end, reported := TerminationOf(t); reported {
			v.ends[end]++
		}
		if f.ended == nil {
			f.ended = map[mesos.TaskState]uint64{}
		}
		f.ended[t.GetState()]++
		v.addCompleted(f, t)
	}
}

// addCompleted adds a task to the framework's history. A task can be reported twice: once when it terminates, and once
// in its agent's list of completed tasks. Both reports have the same key, so the task is stored only once.
func (v *View) addCompleted(f *framework, t *mesos.Task) {
	consumer := acl.ConsumerOfTask(f.state.GetFrameworkInfo(), t.GetTaskId().GetValue())
	f.completed.add(f.owner, consumer, endKey(t), t, int(v.master.GetMaxCompletedTasksPerFramework()))
}

// endKey returns a unique key for a completed task. Keys sort by the timestamp of the task's last status.
func endKey(t *mesos.Task) string {
	ended := 0.
	if n := len(t.GetStatuses()); n > 0 {
		ended = max(0, t.GetStatuses()[n-1].GetTimestamp())
	}
	id := t.GetTaskId().GetValue()
	// Use the float's bits as the key, because for non-negative floats they sort in numeric order.
	key := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(id)), math.Float64bits(ended))
	return string(append(key, id...))
}

// findWritable returns a writable active or completed framework, or nil if the ID is unknown.
func (v *View) findWritable(id string) *framework {
	if _, ok := v.frameworks.get(id); ok {
		return v.framework(id)
	}
	at, f, ok := v.completed.last(func(f *framework) bool { return f.id == id })
	if !ok {
		return nil
	}
	if f.owner != v.owner {
		f = f.copy(v.owner)
		v.completed.set(v.owner, at, f)
	}
	return f
}
