package simulation

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"muster/offers"
	"muster/offers/extension/privilege"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// A machine models an agent.
type machine struct {
	w     *world
	name  string
	id    *mesos.AgentID
	total resource.Set
	disk

	link        offers.Link
	registered  bool
	partitioned bool
	killReason  *mesos.TaskStatus_Reason

	framework  *mesos.FrameworkInfo
	hasState   bool // see package nodestate
	executors  map[string]*executor
	tasks      []*task // kept until the last update is acknowledged
	operations []*mesos.Operation
}

func newMachine(w *world, name string) *machine {
	total := must(resource.Parse("cpus:4;mem:8192;disk:1000"))
	return &machine{w: w, name: name, total: total, disk: newDisk(), executors: map[string]*executor{}}
}

func (m *machine) step() {
	if m.link == 0 && !m.partitioned {
		m.link = offers.Link(m.w.next())
		m.w.input(offers.AgentConnected{Link: m.link, Peer: m.name})
		m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: m.registration()}})
	}
	if m.w.now.Sub(epoch)%(10*time.Second) == 0 {
		m.resend()
	}
	for _, t := range m.tasks {
		t.step()
	}
	m.runPods()
}

func (m *machine) partition() {
	m.w.input(offers.AgentDisconnected{Link: m.link})
	m.partitioned, m.link, m.registered = true, 0, false
}

func (m *machine) send(message *protocol.AgentToMaster) {
	if link := m.link; m.registered || message.GetRegister() != nil {
		m.w.post(func() { m.w.input(offers.FromAgent{Link: link, Message: message}) })
	}
}

func (m *machine) oversubscribe(revocable string) {
	m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{
		Oversubscribed: &protocol.Oversubscribed{Total: must(resource.Parse(revocable)).Proto()},
	}})
}

func (m *machine) registration() *protocol.Register {
	r := &protocol.Register{Incarnation: new("1"), Operations: slices.Clone(m.operations), Agent: &mesos.AgentInfo{
		Id: m.id, Hostname: &m.name, Resources: m.total.Proto(), Attributes: privilege.Roles{role}.Attributes(),
	}}
	for c := range len(mesos.AgentInfo_Capability_Type_name) {
		r.Capabilities = append(r.Capabilities, &mesos.AgentInfo_Capability{Type: new(mesos.AgentInfo_Capability_Type(c))})
	}
	if m.hasState {
		r.Ended = []*protocol.Reconcile_Task{{FrameworkId: m.framework.Id, TaskId: &mesos.TaskID{Value: new("")}}}
	}
	if len(m.tasks)+len(m.executors) > 0 {
		r.Frameworks = append(r.Frameworks, m.framework)
	}
	for _, e := range sorted(m.executors) {
		r.Executors = append(r.Executors, e.info)
	}
	for _, t := range m.tasks {
		described := &mesos.Task{
			Name: t.info.Name, TaskId: t.info.TaskId, FrameworkId: m.framework.Id, AgentId: m.id, Labels: t.info.Labels,
			ExecutorId: t.executor.info.ExecutorId, State: t.state.Enum(), Resources: t.info.Resources,
		}
		if len(t.updates) > 0 {
			described.StatusUpdateState, described.StatusUpdateUuid = t.updates[0].State, t.updates[0].Uuid
		}
		r.Tasks = append(r.Tasks, described)
	}
	return r
}

func (m *machine) receive(message *protocol.MasterToAgent) {
	switch message := message.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		m.id, m.registered = message.Registered.GetAgentId(), true
		m.resend()
	case *protocol.MasterToAgent_RunTask:
		m.framework, m.hasState = message.RunTask.GetFramework(), true
		m.launch(message.RunTask.GetTasks()[0])
	case *protocol.MasterToAgent_KillTask:
		m.task(message.KillTask.GetTaskId().GetValue()).kill()
	case *protocol.MasterToAgent_FrameworkMessage:
		m.handleMessage(message.FrameworkMessage.GetData())
	case *protocol.MasterToAgent_ShutdownExecutor:
		if e := m.executors[message.ShutdownExecutor.GetExecutorId().GetValue()]; e != nil {
			e.exit(mesos.TaskState_TASK_KILLED)
		}
	case *protocol.MasterToAgent_ShutdownFramework:
		m.crash()
		m.tasks, m.hasState = nil, false
	case *protocol.MasterToAgent_Acknowledge:
		m.acknowledge(m.task(message.Acknowledge.GetTaskId().GetValue()), message.Acknowledge.GetUuid())
	case *protocol.MasterToAgent_Reconcile:
		reply := &protocol.Reconciled{}
		for _, t := range message.Reconcile.GetTasks() {
			if m.task(t.GetTaskId().GetValue()) == nil {
				reply.Unknown = append(reply.Unknown, t)
			}
		}
		m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Reconciled{Reconciled: reply}})
	case *protocol.MasterToAgent_ApplyOperation:
		m.apply(message.ApplyOperation)
	case *protocol.MasterToAgent_AcknowledgeOperation:
		m.operations = slices.DeleteFunc(m.operations, func(o *mesos.Operation) bool {
			return bytes.Equal(o.GetUuid().GetValue(), message.AcknowledgeOperation.GetOperationUuid())
		})
	}
}

func (m *machine) task(id string) *task {
	for _, t := range m.tasks {
		if t.info.GetTaskId().GetValue() == id {
			return t
		}
	}
	return nil
}

func (m *machine) uuid() []byte { return binary.BigEndian.AppendUint64(make([]byte, 8), m.w.next()) }

func (m *machine) acknowledge(t *task, uuid []byte) {
	if t != nil && len(t.updates) > 0 && bytes.Equal(t.updates[0].Uuid, uuid) {
		t.updates = t.updates[1:]
		m.sendUpdate(t)
		m.tasks = slices.DeleteFunc(m.tasks, func(t *task) bool { return t.state.Terminal() && len(t.updates) == 0 })
	}
}

func (m *machine) sendUpdate(t *task) {
	if len(t.updates) > 0 {
		m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{
			Update: &protocol.Update{FrameworkId: m.framework.Id, Status: t.updates[0], LatestState: t.state.Enum()},
		}})
	}
}

func (m *machine) resend() {
	for _, t := range m.tasks {
		m.sendUpdate(t)
	}
	for _, o := range m.operations {
		m.sendOperation(o)
	}
}

func (m *machine) apply(op *protocol.ApplyOperation) {
	conversions, state := must(resource.Convert(op.GetInfo())), mesos.OperationState_OPERATION_FAILED
	for i := range conversions {
		conversions[i] = conversions[i].Unallocate()
	}
	isRejected := slices.ContainsFunc(op.GetInfo().GetDestroy().GetVolumes(), func(r *mesos.Resource) bool {
		return !m.mayDestroy(r)
	})
	if total, err := m.total.Apply(conversions...); err == nil && !isRejected {
		m.total, state = total, mesos.OperationState_OPERATION_FINISHED
		m.applyToDisk(op.GetInfo())
	}
	o := &mesos.Operation{
		FrameworkId: op.GetFrameworkId(), AgentId: m.id, Info: op.GetInfo(), Uuid: &mesos.UUID{Value: op.OperationUuid},
		LatestStatus: &mesos.OperationStatus{
			OperationId: op.GetInfo().GetId(), State: &state, AgentId: m.id, Uuid: &mesos.UUID{Value: m.uuid()},
		},
	}
	m.operations = append(m.operations, o)
	m.sendOperation(o)
}

func (m *machine) sendOperation(o *mesos.Operation) {
	m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{
		UpdateOperation: &protocol.UpdateOperation{
			FrameworkId: o.FrameworkId, OperationUuid: o.Uuid.Value, Status: o.LatestStatus, LatestStatus: o.LatestStatus,
		},
	}})
}

func (m *machine) reportExit(e *executor) {
	m.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorExited{
		ExecutorExited: &protocol.ExecutorExited{FrameworkId: m.framework.Id, ExecutorId: e.info.ExecutorId},
	}})
}
