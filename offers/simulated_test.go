package offers

import (
	"muster/offers/core/cluster"

	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

type simTask struct {
	info      *mesos.TaskInfo
	framework *mesos.FrameworkInfo
	state     mesos.TaskState
	updates   []*mesos.TaskStatus // unacknowledged updates, oldest first
}

type simAgent struct {
	link             cluster.Link // 0 while disconnected
	id               string
	incarnation      string
	peer             string
	machine          simMachine
	tasks            map[string]*simTask
	operations       map[string]*simOperation
	total, revocable resource.Set
	highestEstimate  resource.Quantities
	registered       bool
	dropping         bool // the link is failing, so messages to the agent are lost
	failed           bool // an operation failed, so later messages on this link may refer to missing resources
}

type simGateway struct {
	link     cluster.Link
	dropping bool
}

type simFramework struct {
	gateway  *simGateway
	session  string
	id       string
	failover float64
	offers   map[string]*mesos.Offer
	accepted map[string]*mesos.TaskInfo // tasks whose ACCEPT got a 202 but that have no status yet
	calling  map[uint64][]*mesos.TaskInfo
	alive    map[string]mesos.TaskState // last state received, by task ID
	sessions int
	dead     bool // the framework was removed and cannot resubscribe
	absent   int  // number of rounds until the framework resubscribes
	roles    []string
	lacks    mesos.FrameworkInfo_Capability_Type
	wants    int // index in simConstraints
	pools    pool.Selector
	ended    map[string]bool // IDs of operations for which a terminal status was received
}

func (s *simulation) toAgent(a *simAgent, m *protocol.MasterToAgent) {
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		a.id, a.registered = m.Registered.GetAgentId().GetValue(), true
	case *protocol.MasterToAgent_RunTask:
		s.checkLaunchPool(a, m.RunTask)
		for _, info := range m.RunTask.GetTasks() {
			key := m.RunTask.GetFramework().GetId().GetValue() + "/" + info.GetTaskId().GetValue()
			if a.tasks[key] != nil {
				s.t.Fatalf("task %s was launched twice", key)
			}
			t := &simTask{info: info, framework: m.RunTask.GetFramework(), state: mesos.TaskState_TASK_STAGING}
			a.tasks[key] = t
			if used := resource.Of(info.GetResources()...).Unallocate().NonRevocable(); !a.total.Contains(used) {
				if !a.failed {
					s.t.Fatalf("agent %s with resources %s received a task that needs resources it lacks: %s",
						a.id, a.total, used)
				}
				s.setTaskState(a, t, mesos.TaskState_TASK_DROPPED)
			}
		}
	case *protocol.MasterToAgent_Drain:
		for _, key := range cluster.SortedKeys(a.tasks) {
			s.setTaskState(a, a.tasks[key], mesos.TaskState_TASK_KILLED)
		}
	case *protocol.MasterToAgent_Refused:
		if m.Refused.GetGone() {
			a.id = ""
			a.wipe(s)
		}
	case *protocol.MasterToAgent_ApplyOperation:
		s.apply(a, m.ApplyOperation)
	case *protocol.MasterToAgent_AcknowledgeOperation:
		a.acknowledged(m.AcknowledgeOperation)
	case *protocol.MasterToAgent_ReconcileOperations:
		s.drop(a, m.ReconcileOperations.GetOperationUuids())
	case *protocol.MasterToAgent_KillTask:
		if t := a.tasks[m.KillTask.GetFrameworkId().GetValue()+"/"+m.KillTask.GetTaskId().GetValue()]; t != nil {
			s.setTaskState(a, t, mesos.TaskState_TASK_KILLED)
		}
	case *protocol.MasterToAgent_Acknowledge:
		key := m.Acknowledge.GetFrameworkId().GetValue() + "/" + m.Acknowledge.GetTaskId().GetValue()
		t := a.tasks[key]
		if t == nil || len(t.updates) == 0 || string(t.updates[0].GetUuid()) != string(m.Acknowledge.GetUuid()) {
			return
		}
		t.updates = t.updates[1:]
		if t.state.Terminal() && len(t.updates) == 0 {
			delete(a.tasks, key)
		}
	case *protocol.MasterToAgent_ShutdownFramework:
		for key, t := range a.tasks {
			if t.framework.GetId().GetValue() == m.ShutdownFramework.GetFrameworkId().GetValue() {
				delete(a.tasks, key)
			}
		}
	case *protocol.MasterToAgent_Reconcile:
		answer := &protocol.Reconciled{}
		for _, q := range m.Reconcile.GetTasks() {
			if a.tasks[q.GetFrameworkId().GetValue()+"/"+q.GetTaskId().GetValue()] == nil {
				answer.Unknown = append(answer.Unknown, q)
			}
		}
		s.w.later = append(s.w.later, FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Reconciled{Reconciled: answer}}})
	}
}

// setTaskState changes a task's state and queues a status update.
func (s *simulation) setTaskState(a *simAgent, t *simTask, state mesos.TaskState) {
	if t.state.Terminal() {
		return
	}
	t.state = state
	b := s.uuid()
	t.updates = append(t.updates, &mesos.TaskStatus{TaskId: t.info.GetTaskId(), State: state.Enum(), AgentId: cluster.AgentID(a.id), Uuid: b})
}

func (s *simulation) toGateway(g *simGateway, m *protocol.MasterToGateway) {
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToGateway_Event:
		for _, f := range s.frameworks {
			if f.session == m.Event.GetSessionId() {
				s.event(f, m.Event.GetEvent())
			}
		}
	case *protocol.MasterToGateway_Closed:
		for _, f := range s.frameworks {
			if f.session == m.Closed.GetSessionId() {
				f.session = ""
			}
		}
	case *protocol.MasterToGateway_Reply:
		for _, f := range s.frameworks {
			for _, t := range f.calling[m.Reply.GetCallId()] {
				if _, seen := f.alive[t.GetTaskId().GetValue()]; m.Reply.GetCode() == 202 && !seen {
					f.accepted[t.GetTaskId().GetValue()] = t
				}
			}
			delete(f.calling, m.Reply.GetCallId())
		}
	}
}

func (s *simulation) event(f *simFramework, e *scheduler.Event) {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.id = e.GetSubscribed().GetFrameworkId().GetValue()
		clear(f.offers)
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			f.offers[o.GetId().GetValue()] = o
		}
	case scheduler.Event_INVERSE_OFFERS:
		s.answer(f, e.GetInverseOffers().GetInverseOffers())
	case scheduler.Event_RESCIND:
		delete(f.offers, e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_UPDATE_OPERATION_STATUS:
		st := e.GetUpdateOperationStatus().GetStatus()
		if st.GetState().Terminal() {
			f.ended[st.GetOperationId().GetValue()] = true
		}
		if st.Uuid != nil {
			s.w.later = append(s.w.later, s.callOf(f, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(),
				AcknowledgeOperationStatus: &scheduler.Call_AcknowledgeOperationStatus{AgentId: st.GetAgentId(), OperationId: st.GetOperationId(), Uuid: st.GetUuid().GetValue()}}))
		}
	case scheduler.Event_ERROR:
		if e.GetError().GetMessage() == "Framework has been removed" {
			f.dead = true
		}
	case scheduler.Event_UPDATE:
		st := e.GetUpdate().GetStatus()
		id := st.GetTaskId().GetValue()
		delete(f.accepted, id)
		f.alive[id] = st.GetState()
		if st.Uuid != nil {
			s.w.later = append(s.w.later, s.callOf(f, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE.Enum(), Acknowledge: &scheduler.Call_Acknowledge{
				AgentId: st.GetAgentId(), TaskId: st.GetTaskId(), Uuid: st.GetUuid()}}))
		}
	}
}

func (s *simulation) callOf(f *simFramework, call *scheduler.Call) Input {
	s.calls++
	call.FrameworkId = cluster.FrameworkID(f.id)
	return FromGateway{f.gateway.link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
		CallId: new(s.calls), SessionId: new(f.session), Call: call,
	}}}}
}

func (f *simFramework) info() *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{User: new("u"), Name: new("n"), FailoverTimeout: new(f.failover), Roles: f.roles}
	if f.pools != nil {
		info.Labels = f.pools.Labels()
	}
	for _, c := range append([]mesos.FrameworkInfo_Capability_Type{mesos.FrameworkInfo_Capability_PARTITION_AWARE, mesos.FrameworkInfo_Capability_MULTI_ROLE,
		mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT}, simCapabilities...) {
		if c != f.lacks {
			info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: c.Enum()})
		}
	}
	if f.id != "" {
		info.Id = cluster.FrameworkID(f.id)
	}
	return info
}

// wipe resets an agent as if it had lost its disk.
func (a *simAgent) wipe(s *simulation) {
	a.incarnation += "1"
	a.total, a.revocable, a.failed = s.set(a.machine.resources), resource.Set{}, false
	clear(a.tasks)
	clear(a.operations)
}

func (s *simulation) announce(f *simFramework, resume bool) {
	info := f.info()
	call := &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info, OfferConstraints: f.offerConstraints()}}
	if f.id != "" {
		call.FrameworkId = cluster.FrameworkID(f.id)
	}
	sub := &protocol.Subscribe{SessionId: new(f.session), Call: call, Resume: new(resume)}
	s.w.do(FromGateway{f.gateway.link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: sub}}})
	if resume && len(f.accepted) > 0 {
		p := &protocol.Pending{FrameworkId: cluster.FrameworkID(f.id)}
		for _, id := range cluster.SortedKeys(f.accepted) {
			p.Tasks = append(p.Tasks, &protocol.Pending_Task{TaskId: cluster.TaskID(id), AgentId: f.accepted[id].GetAgentId()})
		}
		s.w.do(FromGateway{f.gateway.link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Pending{Pending: p}}})
	}
}

func (s *simulation) register(a *simAgent) {
	a.failed = false
	r := &protocol.Register{Agent: a.machine.info(a.peer), Incarnation: new(a.incarnation), Oversubscribed: a.revocable.Proto()}
	r.Agent.Resources, r.AcceptsIdleGuarantees = a.total.Proto(), new(true)
	for _, c := range []mesos.AgentInfo_Capability_Type{mesos.AgentInfo_Capability_AGENT_DRAINING, mesos.AgentInfo_Capability_MULTI_ROLE,
		mesos.AgentInfo_Capability_HIERARCHICAL_ROLE, mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
		mesos.AgentInfo_Capability_RESIZE_VOLUME, mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK} {
		r.Capabilities = append(r.Capabilities, &mesos.AgentInfo_Capability{Type: c.Enum()})
	}
	for _, key := range cluster.SortedKeys(a.operations) {
		r.Operations = append(r.Operations, a.operations[key].msg)
	}
	if a.id != "" {
		r.Agent.Id = cluster.AgentID(a.id)
	}
	seen := map[string]bool{}
	for _, key := range cluster.SortedKeys(a.tasks) {
		t := a.tasks[key]
		msg := &mesos.Task{Name: t.info.Name, TaskId: t.info.GetTaskId(), FrameworkId: t.framework.GetId(), AgentId: cluster.AgentID(a.id),
			State: t.state.Enum(), Resources: t.info.GetResources(), Labels: t.info.GetLabels()}
		if len(t.updates) > 0 {
			msg.StatusUpdateState, msg.StatusUpdateUuid = t.updates[0].State, t.updates[0].Uuid
		}
		r.Tasks = append(r.Tasks, msg)
		if id := t.framework.GetId().GetValue(); !seen[id] {
			seen[id] = true
			r.Frameworks = append(r.Frameworks, t.framework)
		}
	}
	s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: r}}})
}
