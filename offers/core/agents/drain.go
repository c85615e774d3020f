package agents

import (
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
)

// This file implements the operator calls that drain, deactivate and reactivate agents. The resulting agent settings
// are stored in the replicated state, so they survive leader changes and agent disconnections.

// Active reports whether an agent is connected and has not been deactivated by an operator.
func (m *Lifecycle) Active(a *cluster.Agent) bool {
	return a.Link != nil && !m.Registry.Agent(a.ID).GetDeactivated()
}

// Offerable reports whether an agent's resources may be offered.
func (m *Lifecycle) Offerable(a *cluster.Agent) bool { return m.Active(a) && !a.DiskFull }

// stopOffers rescinds an agent's offers and inverse offers, and deactivates the agent in the allocator.
func (m *Lifecycle) stopOffers(a *cluster.Agent) {
	for _, o := range a.SortedOffers() {
		m.RescindOffer(o, nil)
	}
	m.InverseOffers.RescindOn(a)
	m.Allocator.DeactivateAgent(m.Now, a.ID)
	m.Dirty.MarkAgent(a)
}

// DrainAgent handles DRAIN_AGENT: it stops offering the agent's resources and kills its tasks. A repeated call restarts
// the drain with the new configuration.
// Mesos: src/master/http.cpp, Master::Http::_DrainAgent.
func (m *Lifecycle) DrainAgent(l cluster.Link, id uint64, call *master.Call_DrainAgent) {
	m.drain(l, id, call, nil)
}

func (m *Lifecycle) drain(l cluster.Link, id uint64, call *master.Call_DrainAgent, byNode *bool) {
	target := call.GetAgentId().GetValue()
	if a := m.Agents[target]; a != nil {
		if machine := m.Registry.ScheduledAt(a.Info.GetHostname(), hostOf(a.Address)); machine != nil {
			m.Reply(l, id, cluster.StatusBadRequest, "Agent "+target+" is part of a maintenance schedule under Machine "+registry.FormatMachine(machine))
			return
		}
		if !a.HasCapability(mesos.AgentInfo_Capability_AGENT_DRAINING) {
			m.Reply(l, id, cluster.StatusBadRequest, "Agent "+target+" is not capable of draining")
			return
		}
	}
	config := &mesos.DrainConfig{MarkGone: new(call.GetMarkGone())}
	if g := call.GetMaxGracePeriod(); g != nil {
		if !g.IsValid() || g.AsDuration() < 0 {
			m.Reply(l, id, cluster.StatusBadRequest, "Failed to validate master::Call: 'drain_agent.max_grace_period' must be a non-negative duration")
			return
		}
		config.MaxGracePeriod = &mesos.DurationInfo{Nanoseconds: new(int64(g.AsDuration()))}
	}
	if d := call.GetDeadline(); d != nil {
		if !d.IsValid() || d.AsDuration() < 0 {
			m.Reply(l, id, cluster.StatusBadRequest, "Failed to validate master::Call: 'drain_agent.deadline' must be a non-negative duration")
			return
		}
		config.Deadline = &mesos.DurationInfo{Nanoseconds: new(int64(d.AsDuration()))}
	}
	m.commitAgentChange(l, id, target, &registry.Op{Op: &registry.Op_DrainAgent{DrainAgent: &registry.DrainAgent{
		AgentId: cluster.AgentID(target), Config: config, Time: new(m.Now.UnixNano()), ByNode: byNode,
	}}}, func(a *cluster.Agent) {
		m.stopOffers(a)
		m.sendDrain(a)
		m.checkDrained(a)
	})
}

// DeactivateAgent handles DEACTIVATE_AGENT: it stops offering the agent's resources. Running tasks are not affected.
func (m *Lifecycle) DeactivateAgent(l cluster.Link, id uint64, call *master.Call_DeactivateAgent) {
	m.deactivate(l, id, call, nil)
}

func (m *Lifecycle) deactivate(l cluster.Link, id uint64, call *master.Call_DeactivateAgent, byNode *bool) {
	target := call.GetAgentId().GetValue()
	m.commitAgentChange(l, id, target, &registry.Op{Op: &registry.Op_DeactivateAgent{DeactivateAgent: &registry.DeactivateAgent{
		AgentId: cluster.AgentID(target), ByNode: byNode,
	}}}, m.stopOffers)
}

// ReactivateAgent handles REACTIVATE_AGENT: it resumes offers for a deactivated or drained agent. Unlike in Mesos, the
// call also succeeds for a disconnected agent, and takes effect when the agent reconnects.
func (m *Lifecycle) ReactivateAgent(l cluster.Link, id uint64, call *master.Call_ReactivateAgent) {
	m.reactivate(l, id, call, nil)
}

func (m *Lifecycle) reactivate(l cluster.Link, id uint64, call *master.Call_ReactivateAgent, byNode *bool) {
	target := call.GetAgentId().GetValue()
	was := m.Registry.Agent(target)
	switch {
	case m.MayReregister(target) && !was.GetDeactivated():
		m.Reply(l, id, cluster.StatusBadRequest, "Agent '"+target+"' is not deactivated")
		return
	case was.GetDrainInfo().GetState() == mesos.DrainState_DRAINING:
		if a := m.Agents[target]; a != nil && byNode == nil && !m.HasPendingChange(target) && len(m.sparedFrameworks(a)) > 0 {
			m.cancelDrain(l, id, a)
		} else {
			m.Reply(l, id, cluster.StatusBadRequest, "Agent '"+target+"' is still in the DRAINING state")
		}
		return
	}
	m.commitAgentChange(l, id, target, &registry.Op{Op: &registry.Op_ReactivateAgent{ReactivateAgent: &registry.ReactivateAgent{
		AgentId: cluster.AgentID(target), ByNode: byNode,
	}}}, func(a *cluster.Agent) {
		if was.GetDrainInfo() != nil && len(a.Tasks) > 0 { // completes an interrupted cancelDrain
			m.sendRegistered(a)
		}
		m.resumeOffers(a)
	})
}

func (m *Lifecycle) resumeOffers(a *cluster.Agent) {
	if m.Offerable(a) {
		m.Allocator.ActivateAgent(m.Now, a.ID)
	}
	m.InverseOffers.Schedule(a)
	m.Dirty.MarkAgent(a)
}

// cancelDrain reactivates an agent whose drain still spares tasks. Any other drain has already killed all tasks.
//
// If only the first of its two operations is committed, the agent is stored as drained although it has tasks. The drain
// then continues, and drainInfo reports it as running.
func (m *Lifecycle) cancelDrain(l cluster.Link, id uint64, a *cluster.Agent) {
	agent := cluster.AgentID(a.ID)
	drained := &registry.Op{Op: &registry.Op_MarkAgentDrained{MarkAgentDrained: &registry.MarkAgentDrained{AgentId: agent}}}
	active := &registry.Op{Op: &registry.Op_ReactivateAgent{ReactivateAgent: &registry.ReactivateAgent{AgentId: agent}}}
	m.PendingChanges[a.ID] = cluster.AgentDrained // keeps checkDrained from marking the agent gone
	// The replicated state reactivates only a drained agent. If the first operation fails, so does the second.
	m.Propose(drained, func(error) {})
	m.Propose(active, func(err error) {
		if m.PendingChanges[a.ID] == cluster.AgentDrained {
			delete(m.PendingChanges, a.ID)
		}
		switch a := m.Agents[a.ID]; {
		case a == nil:
		case err != nil:
			m.checkDrained(a)
		default:
			m.sendRegistered(a) // an agent discards such a drain when its registration is confirmed
			m.resumeOffers(a)
		}
		m.replyToCommit(l, id, err)
	})
}

// drainInfo returns the state of an agent's drain, or nil. An agent that has tasks is never drained.
func (m *Lifecycle) drainInfo(a *cluster.Agent) *mesos.DrainInfo {
	info := m.Registry.Agent(a.ID).GetDrainInfo()
	if info.GetState() == mesos.DrainState_DRAINED && len(a.Tasks) > 0 {
		return &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum(), Config: info.GetConfig()}
	}
	return info
}

// HandleNodeCall handles an operator call that a confined member makes without a user's credentials.
func (m *Lifecycle) HandleNodeCall(l *cluster.Connection, id uint64, call *master.Call) {
	owns := func(agent *mesos.AgentID) bool { return m.Registry.Agent(agent.GetValue()).GetPeerId() == l.Peer }
	switch kind, drain := call.GetType(), call.GetDrainAgent(); {
	case kind == master.Call_DRAIN_AGENT && owns(drain.GetAgentId()) && !drain.GetMarkGone():
		m.drain(l.ID, id, drain, new(true))
	case kind == master.Call_DEACTIVATE_AGENT && owns(call.GetDeactivateAgent().GetAgentId()):
		m.deactivate(l.ID, id, call.GetDeactivateAgent(), new(true))
	case kind == master.Call_REACTIVATE_AGENT && owns(call.GetReactivateAgent().GetAgentId()):
		m.reactivate(l.ID, id, call.GetReactivateAgent(), new(true))
	default:
		m.Reply(l.ID, id, cluster.StatusForbidden,
			"Without a user's token, a worker can only drain, deactivate and reactivate its own node: run `muster login ADDRESS`")
	}
}

// MayReregister reports whether an agent is in the replicated state and not marked gone, so that it may still register.
func (m *Lifecycle) MayReregister(agent string) bool {
	was := m.Registry.Agent(agent)
	return was != nil && was.GetStatus() != registry.Agent_GONE
}

// commitAgentChange commits an operator's change to an agent and replies to the call. If the agent is registered after
// the commit, it also runs the given callback.
func (m *Lifecycle) commitAgentChange(l cluster.Link, id uint64, target string, op *registry.Op, then func(*cluster.Agent)) {
	switch {
	case !m.MayReregister(target):
		m.Reply(l, id, cluster.StatusBadRequest, "Unknown agent '"+target+"'")
		return
	case m.HasPendingChange(target):
		m.Reply(l, id, cluster.StatusConflict, "Agent "+target+" is currently being admitted, removed or marked gone")
		return
	}
	m.commitAndReply(l, id, op, func() {
		if a := m.Agents[target]; a != nil {
			then(a)
		}
	})
}

// commitAndReply proposes an operator's change and replies to the call. If the change is committed, it runs the given
// callback before replying.
func (m *Lifecycle) commitAndReply(l cluster.Link, id uint64, op *registry.Op, then func()) {
	m.Propose(op, func(err error) {
		if err == nil {
			then()
		}
		m.replyToCommit(l, id, err)
	})
}

func (m *Lifecycle) replyToCommit(l cluster.Link, id uint64, err error) {
	switch {
	case err == nil:
		m.Reply(l, id, cluster.StatusOK, "")
	case cluster.IsPermanent(err):
		// The change was valid when requested, but conflicts with a change that was committed since.
		m.Reply(l, id, cluster.StatusConflict, err.Error())
	default:
		m.Reply(l, id, cluster.StatusUnavailable, err.Error())
	}
}

// checkDrained completes the drain of an agent that has no tasks or operations left. It marks the agent as drained, or
// as gone if the drain request asked for that. Terminal tasks and operations count as remaining until they are
// acknowledged. Mesos: src/master/master.cpp, Master::checkAndTransitionDrainingAgent.
func (m *Lifecycle) checkDrained(a *cluster.Agent) {
	info := m.Registry.Agent(a.ID).GetDrainInfo()
	if info == nil || len(a.Tasks) > 0 || len(a.Operations) > 0 || m.PendingChanges[a.ID] != cluster.NoChange {
		return
	}
	if info.GetConfig().GetMarkGone() {
		m.commitRemoval(a.ID, markGone(a.ID, m.Now), func() { m.agentGone(a.ID) })
		return
	}
	if info.GetState() != mesos.DrainState_DRAINING {
		m.Dirty.MarkAgent(a) // the result of drainInfo may have changed
		return
	}
	m.PendingChanges[a.ID] = cluster.AgentDrained
	m.ProposeWithRetry(&registry.Op{Op: &registry.Op_MarkAgentDrained{MarkAgentDrained: &registry.MarkAgentDrained{
		AgentId: cluster.AgentID(a.ID),
	}}}, func() {
		if m.PendingChanges[a.ID] == cluster.AgentDrained {
			delete(m.PendingChanges, a.ID)
		}
		if m.Agents[a.ID] == a {
			m.Dirty.MarkAgent(a)
			m.checkDrained(a) // a new drain may have started during the commit
		}
	})
}
