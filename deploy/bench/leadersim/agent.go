package leadersim

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// retryDelay is the agent's first delay before it repeats an unacknowledged update. It doubles each time.
const retryDelay = 10 * time.Second

// agentCounts holds sums over all agents.
type agentCounts struct{ registered, launched, healthy, volumes int }

// agent is the only node of a site.
type agent struct {
	*cluster
	number     int
	peer, host string
	id         *mesos.AgentID
	total      resource.Set
	tasks      []*task

	link     offers.Link   // 0 while disconnected
	latency  time.Duration // one way, without jitter
	up, down pipe

	isRegistered, isCutOff bool
}

type task struct {
	id        string
	info      []byte // the encoded TaskInfo without its command, because a million decoded ones need gigabytes
	framework *mesos.FrameworkInfo
	last      *mesos.TaskStatus
	pending   []*mesos.TaskStatus // not acknowledged
	retry     *timers.Timer
}

// join adds a node to the cluster.
func (c *cluster) join() { c.joinWith(fmt.Sprintf("shop%05d", len(c.agents)), nil) }

// joinWith is join with a host name, and the ID of a join token or nil.
func (c *cluster) joinWith(host string, token *string) {
	total, err := resource.Parse("cpus:8;mem:16384;disk:100000;ports:[31000-32000]")
	c.check(err)
	a := &agent{
		cluster: c, number: len(c.agents), host: host, peer: fmt.Sprintf("%.26x", sha256.Sum256([]byte(host))),
		total: total, latency: c.between(10*time.Millisecond, 80*time.Millisecond),
	}
	c.agents = append(c.agents, a)
	c.leader.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{
		PeerId: &a.peer, Name: &a.host, Role: new(registry.RoleWorker), TokenId: token,
	}}})
	a.connect()
}

// transmit calls deliver after the link's latency, unless the link has closed by then.
func (a *agent) transmit(p *pipe, deliver func()) {
	a.afterOnLink(p.delay(a.now, a.between(a.latency, a.latency*5/4), time.Nanosecond), deliver)
}

func (a *agent) send(m *protocol.AgentToMaster) {
	a.transmit(&a.up, func() { a.leader.cpu.enqueue(offers.FromAgent{Link: a.link, Message: m}) })
}

func (a *agent) connect() {
	if !a.isCutOff {
		a.leader.cpu.handshake(a)
	}
}

// reconnect connects after the longest backoff of node/link, which grows with the cluster.
func (a *agent) reconnect() {
	a.after(a.between(0, max(time.Second, time.Duration(len(a.agents))*2*time.Millisecond)), a.connect)
}

func (a *agent) openLink() {
	if a.isCutOff || a.link != 0 {
		return
	}
	a.link = gatewayLink + offers.Link(a.nextSerial())
	a.leader.accept(a)
	delete(a.offline, a.id.GetValue())
	r := &protocol.Register{
		Incarnation: new("1"), Agent: &mesos.AgentInfo{Id: a.id, Hostname: &a.host, Resources: a.total.Proto()},
	}
	for _, t := range []mesos.AgentInfo_Capability_Type{
		mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
		mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK, mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS,
	} {
		r.Capabilities = append(r.Capabilities, &mesos.AgentInfo_Capability{Type: &t})
	}
	for _, t := range a.tasks {
		isOwner := func(f *mesos.FrameworkInfo) bool { return f.GetName() == t.framework.GetName() }
		if !slices.ContainsFunc(r.Frameworks, isOwner) {
			r.Frameworks = append(r.Frameworks, t.framework)
		}
		info := &mesos.TaskInfo{}
		a.check(proto.Unmarshal(t.info, info))
		r.Tasks = append(r.Tasks, &mesos.Task{
			Name: info.Name, TaskId: info.TaskId, FrameworkId: t.framework.Id, AgentId: a.id, State: t.last.State,
			Resources: info.Resources, Labels: info.Labels, Discovery: info.Discovery, Container: info.Container,
			HealthCheck: info.HealthCheck, Statuses: []*mesos.TaskStatus{t.last},
		})
	}
	a.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: r}})
}

func (a *agent) disconnect() {
	a.leader.input(offers.AgentDisconnected{Link: a.link})
	a.leader.network.disconnect(a)
	a.offline[a.id.GetValue()] = true
	a.dropLink()
}

// dropLink closes the agent's end of its link, and discards the messages in transit.
func (a *agent) dropLink() {
	if a.isRegistered {
		a.counts.registered--
	}
	a.link, a.isRegistered = 0, false
}

// afterOnLink calls f after a delay, unless the link has closed by then.
func (a *agent) afterOnLink(d time.Duration, f func()) *timers.Timer {
	link := a.link
	return a.after(d, func() {
		if link != 0 && link == a.link {
			f()
		}
	})
}

func (a *agent) sendHeartbeats(interval time.Duration) {
	a.afterOnLink(interval, func() {
		a.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}})
		a.sendHeartbeats(interval)
	})
}

func (a *agent) receive(m *protocol.MasterToAgent) {
	switch m := m.Message.(type) {
	case *protocol.MasterToAgent_Registered:
		a.id, a.isRegistered = m.Registered.AgentId, true
		a.counts.registered++
		if a.hasBudget() {
			a.sendHeartbeats(time.Duration(m.Registered.GetHeartbeatIntervalSeconds() * float64(time.Second)))
		}
		for _, t := range a.tasks {
			a.sendPending(t)
		}
	case *protocol.MasterToAgent_RunTask:
		for _, info := range m.RunTask.Tasks {
			a.launch(info, m.RunTask.Framework)
		}
	case *protocol.MasterToAgent_KillTask:
		if t := a.findTask(m.KillTask.TaskId); t != nil {
			a.setState(t, mesos.TaskState_TASK_KILLING, nil)
			a.after(a.between(0, 3*time.Second), func() { a.setState(t, mesos.TaskState_TASK_KILLED, nil) })
		}
	case *protocol.MasterToAgent_Acknowledge:
		a.acknowledge(m.Acknowledge)
	case *protocol.MasterToAgent_Reconcile:
		known := func(t *protocol.Reconcile_Task) bool { return a.findTask(t.TaskId) != nil }
		reply := &protocol.Reconciled{Unknown: slices.DeleteFunc(slices.Clone(m.Reconcile.Tasks), known)}
		a.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Reconciled{Reconciled: reply}})
	case *protocol.MasterToAgent_ApplyOperation:
		a.applyOperation(m.ApplyOperation)
	case *protocol.MasterToAgent_UpdateFramework, *protocol.MasterToAgent_AcknowledgeOperation,
		*protocol.MasterToAgent_Heartbeat, *protocol.MasterToAgent_ShutdownFramework:
	default:
		a.check(fmt.Errorf("%s received an unexpected %T: %v", a.host, m, m))
	}
}

func (a *agent) findTask(id *mesos.TaskID) *task {
	for _, t := range a.tasks {
		if t.id == id.GetValue() {
			return t
		}
	}
	return nil
}

func (a *agent) launch(info *mesos.TaskInfo, framework *mesos.FrameworkInfo) {
	encoded, err := proto.Marshal(&mesos.TaskInfo{
		Name: info.Name, TaskId: info.TaskId, AgentId: info.AgentId, Resources: info.Resources, Labels: info.Labels,
		Discovery: info.Discovery, Container: info.Container, HealthCheck: info.HealthCheck,
	})
	a.check(err)
	t := &task{id: info.TaskId.GetValue(), info: encoded, framework: framework}
	start, state := a.between(time.Second, 5*time.Second), a.outcome(info)
	a.tasks = append(a.tasks, t)
	a.counts.launched++
	a.setState(t, mesos.TaskState_TASK_STARTING, nil)
	a.after(start, func() { a.setState(t, mesos.TaskState_TASK_RUNNING, nil) })
	a.after(start+a.between(time.Second, 10*time.Second), func() {
		if state.Terminal() {
			a.setState(t, state, nil)
		} else {
			a.setState(t, state, new(true))
		}
	})
}

func (a *agent) setState(t *task, state mesos.TaskState, healthy *bool) {
	if t.last != nil && t.last.GetState().Terminal() {
		return
	}
	if t.last.GetHealthy() {
		a.counts.healthy--
	}
	t.last = &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &t.id}, AgentId: a.id, State: &state, Healthy: healthy, Uuid: a.newUUID(),
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), Timestamp: new(float64(a.now.UnixMilli()) / 1e3),
	}
	if t.last.GetHealthy() {
		a.counts.healthy++
	}
	t.pending = append(t.pending, t.last)
	if len(t.pending) == 1 {
		a.sendPending(t)
	}
}

func (a *agent) sendPending(t *task) { a.sendWithRetry(t, retryDelay) }

func (a *agent) sendWithRetry(t *task, delay time.Duration) {
	if a.timers.Stop(t.retry); len(t.pending) == 0 {
		return
	}
	a.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: t.framework.Id, Status: t.pending[0], LatestState: t.last.State,
	}}})
	if a.hasBudget() {
		t.retry = a.afterOnLink(delay, func() { a.sendWithRetry(t, 2*delay) })
	}
}

func (a *agent) acknowledge(m *protocol.Acknowledge) {
	t := a.findTask(m.TaskId)
	if t == nil || len(t.pending) == 0 || !bytes.Equal(t.pending[0].Uuid, m.Uuid) {
		return
	}
	t.pending = t.pending[1:]
	a.sendPending(t)
	if len(t.pending) == 0 && t.last.GetState().Terminal() {
		a.tasks = slices.DeleteFunc(a.tasks, func(other *task) bool { return other == t })
	}
}

func (a *agent) applyOperation(o *protocol.ApplyOperation) {
	a.counts.volumes += len(o.Info.GetCreate().GetVolumes())
	conversions, err := resource.Convert(o.Info)
	a.check(err)
	for _, conversion := range conversions {
		a.total, err = a.total.Apply(conversion.Unallocate())
		a.check(err)
	}
	s := &mesos.OperationStatus{
		OperationId: o.Info.Id, State: mesos.OperationState_OPERATION_FINISHED.Enum(), AgentId: a.id,
		Uuid: &mesos.UUID{Value: a.newUUID()},
	}
	update := &protocol.UpdateOperation{FrameworkId: o.FrameworkId, OperationUuid: o.OperationUuid, Status: s, LatestStatus: s}
	a.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: update}})
}
