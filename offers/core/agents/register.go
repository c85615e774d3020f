package agents

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/validate"
)

// Register handles the registration of a new or returning agent, including the tasks, executors and operations that it
// reports.
func (m *Lifecycle) Register(l *cluster.Connection, reg *protocol.Register) {
	info := reg.GetAgent()
	if info == nil {
		m.rejectAgent(l, "register: 'agent' is missing", false)
		return
	}
	if _, err := resource.FromProto(info.GetResources()); err != nil {
		m.rejectAgent(l, "register: 'agent.resources': "+err.Error(), false)
		return
	}
	id := info.GetId().GetValue()
	if m.isRemoved(l.Peer) { // if the leader's own node was removed, its local agent is still linked
		m.rejectAgent(l, "Node was removed from the cluster", id != "")
		return
	}
	if m.onDownMachine(info, reg.GetHttpAddress()) && !m.MayReregister(id) {
		if was := m.peers[l.Peer]; id == "" && m.Recovered[was] != nil && !m.HasPendingChange(was) {
			m.replaceAgent(was) // the previous leader shut the agent down but did not commit the removal
		}
		m.rejectAgent(l, machineDown, id != "") // the node will later register as a new agent
		return
	}
	if l.Registration != nil { // a repeated registration replaces the one that is waiting for a commit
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
		// Check for maintenance after the registration, so that the agent's tasks are known and can be reported as
		// lost.
		m.removeIfMachineDown(l.Agent)
	}
}

// rejectAgent sends an agent a Refused message and closes its link.
func (m *Lifecycle) rejectAgent(l *cluster.Connection, message string, gone bool) {
	m.SendToLink(l.ID, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Refused{
		Refused: &protocol.Refused{Message: new(message), Gone: new(gone)},
	}})
	m.Disconnect(l.ID, message)
}

// registerNew admits an agent that registers without an ID. If the agent was already admitted and only missed the
// response, it gets the same ID again. If the agent has lost its state, it gets a new ID and replaces the node's
// previous agent.
func (m *Lifecycle) registerNew(l *cluster.Connection, reg *protocol.Register) {
	if id := m.unconfirmedAgent(l.Peer, reg); id != "" {
		m.registerKnown(l, id, reg)
		return
	}
	if id := m.peers[l.Peer]; l.Peer != "" && id != "" {
		if m.HasPendingChange(id) {
			m.deferRegistration(l, id, reg)
			return
		}
		m.replaceAgent(id)
	}
	id := m.newAgentID()
	if l.Peer != "" {
		m.peers[l.Peer] = id
	}
	info := m.trustedInfo(l.Peer, withAgentID(reportedInfo(reg), id))
	m.admitAgent(l, id, reg, &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
		Agent: info, PeerId: new(l.Peer), Incarnation: reg.Incarnation,
	}}})
}

// unconfirmedAgent returns the ID with which a daemon was admitted without learning it, or "". The agent may have been
// marked unreachable since.
func (m *Lifecycle) unconfirmedAgent(peer string, reg *protocol.Register) string {
	id := cmp.Or(m.peers[peer], m.hostnames.byPeer[peer].agent)
	was := m.Registry.Agent(id)
	isSameDaemon := reg.GetIncarnation() != "" && was.GetIncarnation() == reg.GetIncarnation()
	if !isSameDaemon || was.GetStatus() == registry.Agent_GONE || m.HasPendingChange(id) {
		return ""
	}
	return id
}

// newAgentID returns an unused agent ID. It checks for collisions because agents may register with their own IDs.
func (m *Lifecycle) newAgentID() string {
	for {
		id := m.IDs.Agent()
		if m.Agents[id] == nil && m.Recovered[id] == nil && m.PendingChanges[id] == cluster.NoChange && m.Registry.Agent(id) == nil {
			return id
		}
	}
}

// registerKnown registers an agent that already has an ID.
func (m *Lifecycle) registerKnown(l *cluster.Connection, id string, reg *protocol.Register) {
	was := m.Registry.Agent(id)
	switch {
	case was.GetStatus() == registry.Agent_GONE:
		m.rejectAgent(l, "Agent has been marked gone", true)
	case m.HasPendingChange(id):
		m.deferRegistration(l, id, reg)
	case m.Agents[id] != nil:
		m.reregister(l, m.Agents[id], reg)
	case m.Recovered[id] != nil:
		m.Timers.Stop(m.Recovered[id].Absence)
		delete(m.Recovered, id)
		m.returns.record(id, m.Now)
		m.addAgent(l, id, reg, false)
	default:
		if err := validate.ID(id); err != nil {
			m.rejectAgent(l, "register: 'agent.id': "+err.Error(), false)
			return
		}
		m.admitAgent(l, id, reg, &registry.Op{Op: &registry.Op_MarkAgentReachable{MarkAgentReachable: &registry.MarkAgentReachable{
			Agent: m.trustedInfo(l.Peer, withAgentID(reportedInfo(reg), id)), PeerId: new(l.Peer),
		}}})
	}
}

// admitAgent proposes op to add an agent to the replicated state, and registers the agent after the commit.
func (m *Lifecycle) admitAgent(l *cluster.Connection, id string, reg *protocol.Register, op *registry.Op) {
	c := &cluster.PendingRegistration{Reg: reg, On: id}
	l.Registration = c
	m.PendingChanges[id] = cluster.AgentAdmitting
	returning := op.GetMarkAgentReachable() != nil
	m.Propose(op, func(err error) {
		delete(m.PendingChanges, id)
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
				m.removeIfMachineDown(a) // the agent's machine may have gone down during the admission
			}
		default:
			m.expectAgent(m.Registry.Agent(id))
		}
		if err == nil && m.isRemoved(l.Peer) {
			m.EnsureGone(id)
		}
		m.resumeWaiting(id)
	})
}

// replaceAgent removes an agent whose node has lost its state and is registering a new agent.
func (m *Lifecycle) replaceAgent(id string) {
	if a := m.Agents[id]; a != nil {
		m.markLeaving(id)
		m.closeLink(a, "replaced by a new agent of the same node")
		m.commitRemoval(id, removeAgentOp(id), func() { m.agentRemoved(a, "a new agent registered at the same address") })
	} else if r := m.Recovered[id]; r != nil {
		m.commitRemoval(id, removeAgentOp(id), func() { m.recoveredReplaced(id, r) })
	}
}

// reregister handles a registration from an agent that is already registered with this leader. The registration may
// arrive on the agent's current link or on a new link. The leader and the agent each update their state from the
// other's.
func (m *Lifecycle) reregister(l *cluster.Connection, a *cluster.Agent, reg *protocol.Register) {
	if a.Link == l {
		l.Agent = nil
		m.agentUnlinked(a)
	} else {
		m.closeLink(a, "replaced by a newer connection from the same agent")
	}
	m.Timers.Stop(a.Absence)
	if m.applyAgentInfo(a, l, reg) {
		m.storeAgentInfo(a)
	}
	missing := m.Operations.Merge(a, reg)
	m.Allocator.UpdateAgent(m.Now, a.ID, a.Options())
	m.updateRevocable(a)
	a.Reregistered = m.Now
	m.attach(l, a)
	m.sendRegistered(a)
	m.ReconcileAgentOperations(a, missing)
	m.updateUnavailability(a)
	m.adoptFrameworks(a, reg)
	m.RecordCompletedTasks(a, reg)
	m.mergeExecutors(a, reg)
	m.mergeTasks(a, reg)
	m.sendDrain(a)
	m.announceDiskFailure(a)
	m.uses = a.UsedBy(m.uses[:0])
	m.Allocator.ReconcileUsage(m.Now, a.ID, m.uses)
	m.shutdownRemoved(a, reg)
	if m.Offerable(a) {
		m.Allocator.ActivateAgent(m.Now, a.ID)
	}
	m.InverseOffers.Schedule(a)
	m.Dirty.MarkAgent(a)
	m.ResolvePendingTasks(a.ID)
	m.checkDrained(a)
}

// addAgent registers an agent that is in the replicated state but not yet registered with this leader. The argument
// returning is true if the agent was unreachable. In that case, frameworks receive status updates for the agent's
// tasks.
func (m *Lifecycle) addAgent(l *cluster.Connection, id string, reg *protocol.Register, returning bool) {
	if m.Agents[id] != nil {
		m.reregister(l, m.Agents[id], reg)
		return
	}
	a := &cluster.Agent{
		ID: id, Registered: m.Now,
		Tasks: make(task.List, 0, len(reg.GetTasks())),
	}
	changed := m.applyAgentInfo(a, l, reg)
	m.Agents[id] = a
	if changed {
		m.storeAgentInfo(a)
	}
	// Ignore the result, which lists the operations that the agent is missing. The list is empty, because the leader
	// knew no operations of this agent.
	m.Operations.Merge(a, reg)
	m.attach(l, a)
	m.sendRegistered(a)
	m.updateUnavailability(a)
	m.adoptFrameworks(a, reg)
	m.RecordCompletedTasks(a, reg)
	m.mergeExecutors(a, reg)
	found := m.mergeTasks(a, reg)
	m.sendDrain(a)
	m.announceDiskFailure(a)
	if returning {
		m.reportReturnedTasks(a, found)
	}
	m.uses = a.UsedBy(m.uses[:0])
	m.Allocator.AddAgent(m.Now, id, a.Options(), m.uses)
	if !m.Offerable(a) {
		m.Allocator.DeactivateAgent(m.Now, id)
	}
	m.shutdownRemoved(a, reg)
	m.Dirty.MarkAgent(a)
	m.ResolvePendingTasks(id)
	m.checkDrained(a)
}

// storeAgentInfo writes an agent's current AgentInfo to the replicated state.
func (m *Lifecycle) storeAgentInfo(a *cluster.Agent) {
	info := a.Info
	m.ProposeWhile(func() bool { return m.Agents[a.ID] == a && a.Info == info },
		&registry.Op{Op: &registry.Op_UpdateAgent{UpdateAgent: &registry.UpdateAgent{Agent: info}}})
}

// applyAgentInfo copies the agent's description from reg into a. It reports whether the AgentInfo differs from the one
// in the replicated state.
func (m *Lifecycle) applyAgentInfo(a *cluster.Agent, l *cluster.Connection, reg *protocol.Register) bool {
	a.Reported = withAgentID(reportedInfo(reg), a.ID)
	info := m.trustedInfo(l.Peer, a.Reported)
	m.hostnames.record(l.Peer, info)
	m.revokeHostname(info.GetHostname(), l.Peer)
	total, err := resource.FromProto(info.GetResources())
	if err != nil {
		total = a.Total // not expected, because Register has validated the resources
	}
	a.Info, a.Total = info, total.Unallocate()
	a.Lending.Mode = reg.GetOversubscription()
	recordEstimate(a, &protocol.Oversubscribed{
		Total: reg.Oversubscribed, UnallocatedLimit: reg.UnallocatedLimit, AcceptsIdleGuarantees: reg.AcceptsIdleGuarantees,
	})
	a.Revocable = m.offeredEstimate(a)
	a.Peer, a.Incarnation = l.Peer, reg.GetIncarnation()
	a.Version, a.Address, a.Caps = reg.GetVersion(), reg.GetHttpAddress(), reg.GetCapabilities()
	a.Withheld, a.DiskFull, a.DiskFailed = reg.GetWithheld(), reg.GetDiskFull(), reg.GetDiskFailed()
	a.TLSOnly, a.URL = reg.GetTlsOnly(), nil
	if l.Peer != "" {
		m.peers[l.Peer] = a.ID
	}
	return !sameAgent(m.Registry.Agent(a.ID).GetInfo(), info, a.Total)
}

// sameAgent reports whether the agent descriptions x and y are equal. The argument total must hold the resources of y.
// For most re-registering agents, a fast path avoids the reflection in proto.Equal.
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

// attach makes l the agent's current link.
func (m *Lifecycle) attach(l *cluster.Connection, a *cluster.Agent) {
	l.Agent, a.Link = a, l
	m.RecordContact(a)
}

// closeLink closes an agent's link, if it has one.
func (m *Lifecycle) closeLink(a *cluster.Agent, reason string) {
	if a.Link != nil {
		m.Disconnect(a.Link.ID, reason)
	}
}

// sendRegistered confirms an agent's registration.
func (m *Lifecycle) sendRegistered(a *cluster.Agent) {
	m.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{Registered: &protocol.Registered{
		AgentId: cluster.AgentID(a.ID), HeartbeatIntervalSeconds: new(m.Config.AgentHeartbeat.Seconds()), History: m.historyShare(a),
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
