package agents

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

// publishRemoved tells readers that an agent is no longer registered.
func (m *Lifecycle) publishRemoved(agent string, unreachable bool) {
	var since *mesos.TimeInfo
	if unreachable {
		since = m.UnreachableSince(agent)
	}
	m.Publish(view.AgentRemovedEvent(agent, since))
}

// leave notes that the registry is about to let go of an agent, if it is here or awaited.
func (m *Lifecycle) leave(id string) {
	if m.Agents[id] != nil || m.Recovered[id] != nil {
		m.Changing[id] = cluster.AgentLeaving
	}
}

// letGo has the registry note the end of an agent. Then it ends here, and may register again.
func (m *Lifecycle) letGo(id string, op *registry.Op, end func()) {
	m.leave(id)
	m.ProposeSurely(op, func() {
		end()
		m.resumeWaiting(id)
	})
}

// stay undoes that an agent is leaving, and does what was left undone for that.
func (m *Lifecycle) stay(id string) {
	delete(m.Changing, id)
	if a := m.Agents[id]; a != nil {
		m.Heard(a)
		m.takeDown(a)
		m.checkDrained(a)
	} else if r := m.Recovered[id]; r != nil {
		m.awaitReturn(id, r)
	}
}

// wait keeps a registration until the agent's way into or out of the registry is
// over. The last link that claims to be an agent is right.
func (m *Lifecycle) wait(l *cluster.Connection, id string, reg *protocol.Register) {
	if old := m.waiting[id]; old != nil && old != l {
		m.Disconnect(old.ID, "replaced by a newer link of the same agent")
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
		AgentId: cluster.AgentID(id), Time: proto.Int64(since.UnixNano()),
	}}}
}

func markGone(id string, at time.Time) *registry.Op {
	return &registry.Op{Op: &registry.Op_MarkAgentGone{MarkAgentGone: &registry.MarkAgentGone{
		AgentId: cluster.AgentID(id), Time: proto.Int64(at.UnixNano()),
	}}}
}

func forgetAgent(id string) *registry.Op {
	return &registry.Op{Op: &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: cluster.AgentID(id)}}}
}
