package agents

import (
	"time"

	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

// publishRemoved notifies the view that an agent is no longer registered.
func (m *Lifecycle) publishRemoved(agent string, unreachable bool) {
	var since *mesos.TimeInfo
	if unreachable {
		since = m.UnreachableSince(agent)
	}
	m.Publish(view.AgentRemovedEvent(agent, since))
}

// markLeaving records that an agent's removal is being committed. It applies only to an agent that is registered or is
// expected to re-register.
func (m *Lifecycle) markLeaving(id string) {
	if m.Agents[id] != nil || m.Recovered[id] != nil {
		m.PendingChanges[id] = cluster.AgentLeaving
	}
}

// commitRemoval proposes op, which removes an agent, and retries until op is committed or permanently rejected. It then
// runs the given callback and resumes any registration that was waiting for the removal.
func (m *Lifecycle) commitRemoval(id string, op *registry.Op, end func()) {
	m.markLeaving(id)
	m.ProposeWithRetry(op, func() {
		end()
		m.resumeWaiting(id)
	})
}

// cancelRemoval reverts markLeaving after a failed proposal, and repeats the checks that were skipped in the meantime.
func (m *Lifecycle) cancelRemoval(id string) {
	delete(m.PendingChanges, id)
	if a := m.Agents[id]; a != nil {
		m.RecordContact(a)
		m.removeIfMachineDown(a)
		m.checkDrained(a)
	} else if r := m.Recovered[id]; r != nil {
		m.startReregisterTimer(id, r)
	}
}

// deferRegistration postpones a registration until the agent's pending admission or removal is committed. If the same
// agent registers on several links, only the newest registration is kept.
func (m *Lifecycle) deferRegistration(l *cluster.Connection, id string, reg *protocol.Register) {
	if old := m.waiting[id]; old != nil && old != l {
		m.Disconnect(old.ID, "replaced by a newer connection from the same agent")
	}
	l.Registration = &cluster.PendingRegistration{Reg: reg, On: id}
	m.waiting[id] = l
}

func (m *Lifecycle) resumeWaiting(id string) {
	l := m.waiting[id]
	if l == nil {
		return
	}
	delete(m.waiting, id)
	if m.Links[l.ID] != l || l.Registration == nil {
		return
	}
	reg := l.Registration.Reg
	l.Registration = nil
	m.Register(l, reg)
}

func markUnreachable(id string, since time.Time) *registry.Op {
	return &registry.Op{Op: &registry.Op_MarkAgentUnreachable{MarkAgentUnreachable: &registry.MarkAgentUnreachable{
		AgentId: cluster.AgentID(id), Time: new(since.UnixNano()),
	}}}
}

func markGone(id string, at time.Time) *registry.Op {
	return &registry.Op{Op: &registry.Op_MarkAgentGone{MarkAgentGone: &registry.MarkAgentGone{
		AgentId: cluster.AgentID(id), Time: new(at.UnixNano()),
	}}}
}

func removeAgentOp(id string) *registry.Op {
	return &registry.Op{Op: &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: cluster.AgentID(id)}}}
}
