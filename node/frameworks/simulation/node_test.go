package simulation

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

var nodeNames = []string{"n0", "n1", "n2"}

// machines lists the resources of the simulated nodes. The nodes have enough capacity for every definition that the
// placeable function accepts. They have few ports, so that randomly chosen ports collide.
var machines = []resource.Set{
	must(resource.Parse("cpus:64;mem:65536;disk:65536;ports:[31000-31099];gpus:2")),
	must(resource.Parse("cpus:64;mem:65536;disk:65536;ports:[31000-31099];cpus(public):2;mem(public):2048")),
	must(resource.Parse("cpus:64;mem:65536;disk:65536;ports:[31000-31099]")).Add(must(resource.Parse(`[
		{"name":"disk","type":"SCALAR","scalar":{"value":64},"disk":{"source":{"type":"MOUNT","mount":{"root":"/a"}}}},
		{"name":"disk","type":"SCALAR","scalar":{"value":256},"disk":{"source":{"type":"PATH","path":{"root":"/b"}}}}
	]`))),
}

// resendInterval is how often an agent repeats an unacknowledged update.
const resendInterval = 10 * time.Second

// A node is a machine with its agent. Its processes and directories are the ground truth for the invariants.
type node struct {
	w     *world
	index int
	name  string

	id          string   // "" until the agent is admitted
	ids         []string // all agent IDs that this machine was given
	replaced    []string // IDs of replaced agents that are not yet marked unreachable or gone
	machine     int      // counts the replacements
	replaces    string   // the peer ID of the machine whose declared replacement this is, or ""
	declaredAt  time.Time
	incarnation int
	total       resource.Set
	volumes     map[string]*volume // by persistence ID
	groups      groupDisk
	exports     []*volumeCall      // the requests Publish and Snapshot, including some that have ended
	processes   []*process         // processes whose status updates are not all acknowledged yet, or that still run
	operations  []*mesos.Operation // operations, kept until they are acknowledged
	draining    *mesos.DrainConfig

	link        offers.Link // 0 while disconnected
	registered  bool
	lastArrival time.Time // arrival time of the last message; keeps messages in order when the lag changes
	resending   bool
	connections int

	partitioned bool
	lostInTerm  uint64 // the term whose leader has noticed the partition, or 0
	broken      bool   // if set, every task fails during startup
	rejecting   bool   // the agent rejects every task
	unmounted   bool   // the disk with the volumes is missing
	full        bool   // the disk is full
	lag         time.Duration
}

func newNode(w *world, index int) *node {
	n := &node{
		w: w, index: index, name: nodeNames[index], total: machines[index], volumes: map[string]*volume{},
		groups: newGroupDisk(),
	}
	return n
}

// transmit delivers a message between the agent and the master, unless the link breaks first.
func (n *node) transmit(deliver func()) {
	link := n.link
	if at := n.w.now.Add(n.lag); at.After(n.lastArrival) {
		n.lastArrival = at
	}
	n.w.after(n.lastArrival.Sub(n.w.now), func() {
		if n.link == link && link != 0 && !n.partitioned {
			deliver()
		}
	})
}

func (n *node) send(m *protocol.AgentToMaster) {
	if n.registered || m.GetRegister() != nil {
		n.transmit(func() {
			if r := m.GetRegister(); r != nil {
				if n.w.provesRewind(n) {
					return
				}
				n.w.recordRegistration(n, r)
			}
			n.w.input(offers.FromAgent{Link: n.link, Message: m})
		})
	}
}

// disconnected reconnects the agent after its link has closed.
func (n *node) disconnected() {
	n.link, n.registered = 0, false
	n.stopOverdueLater()
	n.w.inTerm(n.w.jitter(), n.connect)
}

func (n *node) disconnect() {
	if n.link != 0 {
		n.w.input(offers.AgentDisconnected{Link: n.link})
	}
	n.disconnected()
}

func (n *node) connect() {
	if n.link != 0 || n.partitioned {
		return
	}
	if n.id == "" && n.w.registry.IsHostDown(n.name, "") {
		// Retry later, because the master rejects a new agent on a machine that is down for maintenance.
		n.w.inTerm(resendInterval, n.connect)
		return
	}
	if !n.join() {
		n.w.inTerm(2*time.Second, n.connect)
		return
	}
	n.leaderFound()
	n.connections++
	n.link = offers.Link(n.w.nextSerial())
	n.w.input(offers.AgentConnected{Link: n.link, Peer: n.peer()})
	n.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: n.registration()}})
}

func (n *node) peer() string { return fmt.Sprint(n.name, "/", n.machine) }

func (n *node) agentID() *mesos.AgentID { return &mesos.AgentID{Value: proto.String(n.id)} }

func (n *node) registration() *protocol.Register {
	r := &protocol.Register{Incarnation: proto.String(fmt.Sprint(n.incarnation)), Agent: &mesos.AgentInfo{
		Hostname: &n.name, Resources: n.total.Proto(), Attributes: []*mesos.Attribute{{
			Name: proto.String("rack"), Type: mesos.Value_TEXT.Enum(),
			Text: &mesos.Value_Text{Value: proto.String(fmt.Sprint("r", n.index%2))},
		}},
	}}
	r.AcceptsIdleGuarantees, r.DiskFull, r.Volumes = new(true), new(n.full), n.volumeHistories()
	if !n.w.scenario.has("no-oversubscription") {
		r.Oversubscription, r.UnallocatedLimit = protocol.Oversubscribed_AUTO.Enum(), unallocatedLimit.Proto()
	}
	r.Architecture = new(n.architecture())
	if n.id != "" {
		r.Agent.Id = n.agentID()
	}
	for _, c := range []mesos.AgentInfo_Capability_Type{
		mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS,
		mesos.AgentInfo_Capability_AGENT_DRAINING, mesos.AgentInfo_Capability_RESIZE_VOLUME,
		mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK, mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
	} {
		r.Capabilities = append(r.Capabilities, &mesos.AgentInfo_Capability{Type: c.Enum()})
	}
	r.Operations = slices.Clone(n.operations)
	for _, p := range n.processes {
		p.describe(r)
	}
	return r
}

func (n *node) receive(m *protocol.MasterToAgent) {
	n.w.issueReceipt(n, m)
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		n.id, n.registered = m.Registered.GetAgentId().GetValue(), true
		if len(n.draining.GetSparedFrameworks()) > 0 {
			n.draining = nil // the leader sends the drain again if it is still in effect
		}
		n.resend()
	case *protocol.MasterToAgent_Refused:
		if m.Refused.GetGone() {
			n.forgetID()
		}
	case *protocol.MasterToAgent_RunTask:
		n.launch(m.RunTask)
	case *protocol.MasterToAgent_KillTask:
		if t := n.task(m.KillTask.GetTaskId().GetValue()); t != nil {
			if m.KillTask.Preempted != nil {
				t.process.reason = mesos.TaskStatus_REASON_CONTAINER_PREEMPTED.Enum()
			}
			t.process.kill()
		}
	case *protocol.MasterToAgent_Acknowledge:
		if t := n.task(m.Acknowledge.GetTaskId().GetValue()); t != nil {
			t.acknowledge(m.Acknowledge.GetUuid())
		}
	case *protocol.MasterToAgent_ShutdownFramework:
		id := m.ShutdownFramework.GetFrameworkId().GetValue()
		n.discard(func(p *process) bool { return p.framework.GetId().GetValue() == id })
	case *protocol.MasterToAgent_Drain:
		n.startDraining(m.Drain)
	case *protocol.MasterToAgent_Reconcile:
		n.reconcile(m.Reconcile)
	case *protocol.MasterToAgent_ApplyOperation:
		n.apply(m.ApplyOperation)
	case *protocol.MasterToAgent_AcknowledgeOperation:
		n.operations = slices.DeleteFunc(n.operations, hasUUID(m.AcknowledgeOperation.GetOperationUuid()))
	case *protocol.MasterToAgent_ReconcileOperations:
		for _, uuid := range m.ReconcileOperations.GetOperationUuids() {
			if !slices.ContainsFunc(n.operations, hasUUID(uuid)) {
				n.sendOperation(&mesos.Operation{Uuid: &mesos.UUID{Value: uuid}, LatestStatus: &mesos.OperationStatus{
					State: mesos.OperationState_OPERATION_DROPPED.Enum(),
				}})
			}
		}
	}
}

func hasUUID(uuid []byte) func(*mesos.Operation) bool {
	return func(o *mesos.Operation) bool { return bytes.Equal(o.GetUuid().GetValue(), uuid) }
}

func (w *world) uuid() []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 8, 16), w.nextSerial())
}

func (n *node) task(id string) *task {
	for _, p := range n.processes {
		for _, t := range p.tasks {
			if t.info.GetTaskId().GetValue() == id && !t.done() {
				return t
			}
		}
	}
	return nil
}

func (n *node) reconcile(m *protocol.Reconcile) {
	answer := &protocol.Reconciled{}
	for _, t := range m.GetTasks() {
		if n.task(t.GetTaskId().GetValue()) == nil {
			answer.Unknown = append(answer.Unknown, t)
		}
	}
	n.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Reconciled{Reconciled: answer}})
}

// resend repeats all unacknowledged updates.
func (n *node) resend() {
	for _, p := range n.processes {
		for _, t := range p.tasks {
			t.sendUpdate()
		}
	}
	for _, o := range n.operations {
		n.sendOperation(o)
	}
}

func (n *node) scheduleResend() {
	if n.resending || !n.registered {
		return
	}
	n.resending = true
	n.w.after(resendInterval, func() {
		n.resending = false
		n.resend()
	})
}

// apply converts resources, and creates or deletes the directories of persistent volumes.
func (n *node) apply(m *protocol.ApplyOperation) {
	conversions := must(resource.Convert(m.GetInfo()))
	for i := range conversions {
		conversions[i] = conversions[i].Unallocate()
	}
	state := mesos.OperationState_OPERATION_FAILED
	total, err := n.total.Apply(conversions...)
	create, destroy := m.GetInfo().GetCreate() != nil, m.GetInfo().GetDestroy() != nil
	diskFails := n.unmounted && (create || destroy) || create && n.w.injectFailure("create")
	if err == nil && !diskFails && !n.rejectsDestroy(m.GetInfo().GetDestroy().GetVolumes()) {
		n.total, state = total, mesos.OperationState_OPERATION_FINISHED
		for _, r := range m.GetInfo().GetCreate().GetVolumes() {
			n.volumes[volumeID(r)] = n.w.newVolume(r)
			n.w.created[volumeID(r)] = n.volumes[volumeID(r)]
		}
		for _, id := range volumeIDs(m.GetInfo().GetDestroy().GetVolumes()) {
			n.w.checkDestroy(n.volumes[id])
			n.volumes[id].content = nil
			delete(n.volumes, id)
		}
	}
	o := &mesos.Operation{
		FrameworkId: m.GetFrameworkId(), AgentId: n.agentID(), Info: m.GetInfo(),
		Uuid: &mesos.UUID{Value: m.GetOperationUuid()}, LatestStatus: &mesos.OperationStatus{
			OperationId: m.GetInfo().GetId(), State: &state, AgentId: n.agentID(), Uuid: &mesos.UUID{Value: n.w.uuid()},
		},
	}
	n.operations = append(n.operations, o)
	n.sendOperation(o)
}

func (n *node) sendOperation(o *mesos.Operation) {
	n.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{
		UpdateOperation: &protocol.UpdateOperation{
			FrameworkId: o.FrameworkId, OperationUuid: o.GetUuid().GetValue(),
			Status: o.LatestStatus, LatestStatus: o.LatestStatus,
		},
	}})
	n.scheduleResend()
}

// startDraining kills all tasks except those that the leader exempts. The node then rejects new tasks until it has no
// tasks left.
func (n *node) startDraining(m *protocol.Drain) {
	if len(n.processes) == 0 {
		return
	}
	n.draining = m.GetConfig()
	for _, p := range n.processes {
		own := func(id *mesos.FrameworkID) bool { return id.GetValue() == p.framework.GetId().GetValue() }
		if !slices.ContainsFunc(n.draining.SparedFrameworks, own) {
			n.w.checkDrainKill(p)
			p.kill()
		}
	}
}

// discard stops processes without sending status updates.
func (n *node) discard(match func(*process) bool) {
	n.processes = slices.DeleteFunc(n.processes, func(p *process) bool {
		if !match(p) {
			return false
		}
		if p.alive() {
			p.state = mesos.TaskState_TASK_GONE
			p.exitExecutor()
		}
		return true
	})
	if len(n.processes) == 0 {
		n.draining = nil
	}
}

// forgetID clears the agent ID, so that the agent registers as a new agent. Its reservations and volumes remain.
func (n *node) forgetID() {
	n.registered = false
	n.discard(func(*process) bool { return true })
	n.id, n.operations = "", nil
	n.incarnation++
}

// partition drops all messages. The master notices a few seconds later.
func (n *node) partition() {
	n.partitioned = true
	link := n.link
	n.w.after(3*time.Second, func() {
		if n.link == link {
			if n.partitioned && link != 0 {
				n.lostInTerm = n.w.term
			}
			n.disconnect()
		}
	})
}

func (n *node) heal() {
	n.broken, n.rejecting, n.unmounted, n.lag = false, false, false, 0
	if n.partitioned || n.full {
		n.partitioned, n.full, n.lostInTerm = false, false, 0
		n.disconnect()
	}
}

func (n *node) reboot() {
	n.disconnect()
	n.incarnation++
	for _, p := range n.processes {
		if p.alive() && p.policy().Restart == "" {
			p.reason = mesos.TaskStatus_REASON_AGENT_RESTARTED.Enum()
		}
		if p.policy().StopAfter > 0 {
			p.exit(mesos.TaskState_TASK_FAILED)
		}
		p.stop(mesos.TaskState_TASK_FAILED)
	}
}

// replace swaps the machine for an empty one with the same name. The old agent never returns.
func (n *node) replace() {
	n.disconnect()
	for _, id := range n.ids {
		n.w.deadAgents[id] = true
	}
	n.replaced, n.ids = append(n.replaced, n.ids...), nil
	n.forgetID()
	n.machine++
	n.replaces = ""
	n.total, n.volumes, n.groups = machines[n.index], map[string]*volume{}, newGroupDisk()
}
