package agents

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/validate"
)

// Register takes in an agent that announces itself, new or returning, with all it
// holds.
func (m *Lifecycle) Register(l *cluster.Connection, reg *protocol.Register) {
	info := reg.GetAgent()
	if info == nil {
		m.refuse(l, "register: 'agent' is missing", false)
		return
	}
	if _, err := resource.FromProto(info.GetResources()); err != nil {
		m.refuse(l, "register: 'agent.resources': "+err.Error(), false)
		return
	}
	id := info.GetId().GetValue()
	if m.removedPeers[l.Peer] { // a leader that was shut out itself still has its own agent's link
		m.refuse(l, "Node was shut out of the cluster", id != "")
		return
	}
	if m.onDownMachine(info, reg.GetHttpAddress()) && !m.Remembers(id) {
		if was := m.peers[l.Peer]; id == "" && m.Recovered[was] != nil && !m.Busy(was) {
			m.replaceAgent(was) // it was told to go by a leader that ended then
		}
		m.refuse(l, machineDown, id != "") // it comes back as a new agent
		return
	}
	if l.Registration != nil { // said again while the registry is asked: this is what counts
		l.Registration.Reg = reg
		return
	}
	if a := l.Agent; a != nil && a.ID != id {
		l.Agent = nil
		m.agentUnlinked(a)
	}
	if id == "" {
		m.registerNew(l, reg)
		return
	}
	m.registerKnown(l, id, reg)
	if l.Agent != nil {
		m.takeDown(l.Agent) // now it is known whose tasks end with it
	}
}

// refuse ends an agent's link for good.
func (m *Lifecycle) refuse(l *cluster.Connection, message string, gone bool) {
	m.ToLink(l.ID, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Refused{
		Refused: &protocol.Refused{Message: proto.String(message), Gone: proto.Bool(gone)},
	}})
	m.Disconnect(l.ID, message)
}

// registerNew admits an agent that has no ID. One that has lost the answer to its
// registration gets it again; one that has lost its memory takes the place of what
// it was.
func (m *Lifecycle) registerNew(l *cluster.Connection, reg *protocol.Register) {
	if id := m.peers[l.Peer]; l.Peer != "" && id != "" {
		if m.Busy(id) {
			m.wait(l, id, reg)
			return
		}
		if was := m.Registry.Agent(id); reg.GetIncarnation() != "" && was.GetIncarnation() == reg.GetIncarnation() {
			m.registerKnown(l, id, reg)
			return
		}
		m.replaceAgent(id)
	}
	id := m.newAgentID()
	if l.Peer != "" {
		m.peers[l.Peer] = id
	}
	info := withAgentID(reg.GetAgent(), id)
	m.admitAgent(l, id, reg, &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
		Agent: info, PeerId: proto.String(l.Peer), Incarnation: reg.Incarnation,
	}}})
}

// newAgentID returns an ID that nobody has: agents may bring IDs of their own.
func (m *Lifecycle) newAgentID() string {
	for {
		id := m.IDs.Agent()
		if m.Agents[id] == nil && m.Recovered[id] == nil && m.Changing[id] == cluster.NoChange && m.Registry.Agent(id) == nil {
			return id
		}
	}
}

// registerKnown takes in an agent under the ID it has.
func (m *Lifecycle) registerKnown(l *cluster.Connection, id string, reg *protocol.Register) {
	was := m.Registry.Agent(id)
	switch {
	case was.GetStatus() == registry.Agent_GONE:
		m.refuse(l, "Agent has been marked gone", true)
	case m.Busy(id):
		m.wait(l, id, reg)
	case m.Agents[id] != nil:
		m.reregister(l, m.Agents[id], reg)
	case m.Recovered[id] != nil:
		m.Timers.Stop(m.Recovered[id].Absence)
		delete(m.Recovered, id)
		m.addAgent(l, id, reg, false)
	default:
		if err := validate.ID(id); err != nil {
			m.refuse(l, "register: 'agent.id': "+err.Error(), false)
			return
		}
		m.admitAgent(l, id, reg, &registry.Op{Op: &registry.Op_MarkAgentReachable{MarkAgentReachable: &registry.MarkAgentReachable{
			Agent: withAgentID(reg.GetAgent(), id), PeerId: proto.String(l.Peer),
		}}})
	}
}

// admitAgent has the registry take an agent in; then it is registered.
func (m *Lifecycle) admitAgent(l *cluster.Connection, id string, reg *protocol.Register, op *registry.Op) {
	c := &cluster.PendingRegistration{Reg: reg, On: id}
	l.Registration = c
	m.Changing[id] = cluster.AgentAdmitting
	returning := op.GetMarkAgentReachable() != nil
	m.Propose(op, func(err error) {
		delete(m.Changing, id)
		present := m.Links[l.ID] == l && l.Registration == c
		if present {
			l.Registration = nil
		}
		switch {
		case err != nil:
			if m.peers[l.Peer] == id {
				delete(m.peers, l.Peer)
			}
			if present {
				m.Disconnect(l.ID, "register: "+err.Error())
			}
		case present:
			m.addAgent(l, id, c.Reg, returning)
			if a := m.Agents[id]; a != nil {
				m.takeDown(a) // it was let in when its machine went down
			}
		default:
			m.expectAgent(m.Registry.Agent(id))
		}
		if err == nil && m.removedPeers[l.Peer] {
			m.ShutOut(id)
		}
		m.resumeWaiting(id)
	})
}

// replaceAgent removes an agent whose node runs a new one: it was wiped.
func (m *Lifecycle) replaceAgent(id string) {
	if a := m.Agents[id]; a != nil {
		m.leave(id)
		m.endLink(a, "replaced by a new agent of the same node")
		m.letGo(id, forgetAgent(id), func() { m.agentRemoved(a, "a new agent registered at the same address") })
	} else if r := m.Recovered[id]; r != nil {
		m.letGo(id, forgetAgent(id), func() { m.recoveredReplaced(id, r) })
	}
}

// reregister takes in an agent that this leader knows, over a new link or anew over
// the one it has. Both tell each other what the other does not know.
func (m *Lifecycle) reregister(l *cluster.Connection, a *cluster.Agent, reg *protocol.Register) {
	if a.Link == l {
		l.Agent = nil
		m.agentUnlinked(a)
	} else {
		m.endLink(a, "replaced by a newer link of the same agent")
	}
	m.Timers.Stop(a.Absence)
	if m.describe(a, l, reg) {
		m.rememberAgent(a)
	}
	missing := m.Operations.Merge(a, reg)
	m.Allocator.UpdateAgent(m.Now, a.ID, a.Options())
	m.lend(a, a.Revocable)
	a.Reregistered = m.Now
	m.attach(l, a)
	m.greet(a)
	m.AskForOperations(a, missing)
	m.plan(a)
	m.adoptFrameworks(a, reg)
	m.EndedBefore(a, reg)
	m.mergeExecutors(a, reg)
	m.mergeTasks(a, reg)
	m.sendDrain(a)
	m.uses = a.UsedBy(m.uses[:0])
	m.Allocator.CorrectUse(m.Now, a.ID, m.uses)
	m.shutdownRemoved(a, reg)
	if m.Offerable(a) {
		m.Allocator.ActivateAgent(m.Now, a.ID)
	}
	m.Inverse.Schedule(a)
	m.Dirty.Agent(a)
	m.AgentSettled(a.ID)
	m.checkDrained(a)
}

// addAgent registers an agent that the registry has and this leader has not heard
// of yet. With returning it was unreachable, and its tasks' frameworks hear of them.
func (m *Lifecycle) addAgent(l *cluster.Connection, id string, reg *protocol.Register, returning bool) {
	if m.Agents[id] != nil {
		m.reregister(l, m.Agents[id], reg)
		return
	}
	a := &cluster.Agent{
		ID: id, Registered: m.Now,
		Tasks: make(task.List, 0, len(reg.GetTasks())),
	}
	changed := m.describe(a, l, reg)
	m.Agents[id] = a
	if changed {
		m.rememberAgent(a)
	}
	m.Operations.Merge(a, reg) // none was known
	m.attach(l, a)
	m.greet(a)
	m.plan(a)
	m.adoptFrameworks(a, reg)
	m.EndedBefore(a, reg)
	m.mergeExecutors(a, reg)
	found := m.mergeTasks(a, reg)
	m.sendDrain(a)
	if returning {
		m.welcomeBack(a, found)
	}
	m.uses = a.UsedBy(m.uses[:0])
	m.Allocator.AddAgent(m.Now, id, a.Options(), m.uses)
	if !m.Offerable(a) {
		m.Allocator.DeactivateAgent(m.Now, id)
	}
	m.shutdownRemoved(a, reg)
	m.Dirty.Agent(a)
	m.AgentSettled(id)
	m.checkDrained(a)
}

// rememberAgent has the registry note what an agent says of itself.
func (m *Lifecycle) rememberAgent(a *cluster.Agent) {
	info := a.Info
	m.ProposeWhile(func() bool { return m.Agents[a.ID] == a && a.Info == info },
		&registry.Op{Op: &registry.Op_UpdateAgent{UpdateAgent: &registry.UpdateAgent{Agent: info}}})
}

// describe takes in what an agent says of itself and reports whether the registry
// knows it otherwise.
func (m *Lifecycle) describe(a *cluster.Agent, l *cluster.Connection, reg *protocol.Register) bool {
	info := withAgentID(reg.GetAgent(), a.ID)
	total, err := resource.FromProto(info.GetResources())
	if err != nil {
		total = a.Total // register has checked it
	}
	a.Info, a.Total = info, total.Unallocate()
	if revocable, err := lent(reg.GetOversubscribed()); err == nil {
		a.Revocable = revocable
	}
	a.Peer, a.Incarnation = l.Peer, reg.GetIncarnation()
	a.Version, a.Address, a.Caps = reg.GetVersion(), reg.GetHttpAddress(), reg.GetCapabilities()
	a.Withheld, a.DiskFull = reg.GetWithheld(), reg.GetDiskFull()
	a.TLSOnly, a.URL = reg.GetTlsOnly(), nil
	if l.Peer != "" {
		m.peers[l.Peer] = a.ID
	}
	return !sameAgent(m.Registry.Agent(a.ID).GetInfo(), info, a.Total)
}

// sameAgent reports whether two infos are equal; total is the resources of the second.
// Of most agents that come back there is nothing to compare that takes reflection.
func sameAgent(x, y *mesos.AgentInfo, total resource.Set) bool {
	if x == nil || x.Domain != nil || y.Domain != nil || len(x.Attributes)+len(y.Attributes) > 0 ||
		len(x.ProtoReflect().GetUnknown())+len(y.ProtoReflect().GetUnknown()) > 0 ||
		!total.WrittenAs(x.GetResources()) || !total.WrittenAs(y.GetResources()) {
		return proto.Equal(x, y)
	}
	return (x.Hostname == nil) == (y.Hostname == nil) && x.GetHostname() == y.GetHostname() &&
		(x.Port == nil) == (y.Port == nil) && x.GetPort() == y.GetPort() &&
		(x.Id == nil) == (y.Id == nil) && x.GetId().GetValue() == y.GetId().GetValue()
}

// attach makes a link an agent's.
func (m *Lifecycle) attach(l *cluster.Connection, a *cluster.Agent) {
	l.Agent, a.Link = a, l
	m.Heard(a)
}

// endLink ends an agent's link, if it has one.
func (m *Lifecycle) endLink(a *cluster.Agent, reason string) {
	if a.Link != nil {
		m.Disconnect(a.Link.ID, reason)
	}
}

// greet answers a registration.
func (m *Lifecycle) greet(a *cluster.Agent) {
	m.ToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{Registered: &protocol.Registered{
		AgentId: cluster.AgentID(a.ID), HeartbeatIntervalSeconds: proto.Float64(m.Config.AgentHeartbeat.Seconds()), History: m.historyShare(a),
	}}})
}

func withAgentID(info *mesos.AgentInfo, id string) *mesos.AgentInfo {
	if info.GetId().GetValue() == id {
		return info
	}
	c := proto.CloneOf(info)
	c.Id = cluster.AgentID(id)
	return c
}
