package agents

import (
	"muster/offers/cluster"
	"muster/offers/registry"
	"muster/offers/view"
)

// RecoverAgent loads an agent from the replicated state after a leader change.
func (m *Lifecycle) RecoverAgent(r *registry.Agent) {
	id := r.GetInfo().GetId().GetValue()
	if r.GetStatus() != registry.Agent_ADMITTED {
		m.publishRemoved(id, r.GetStatus() == registry.Agent_UNREACHABLE)
		return
	}
	m.expectAgent(r)
}

// expectAgent records that an admitted agent is expected to register, and starts its timeout.
func (m *Lifecycle) expectAgent(r *registry.Agent) {
	id := r.GetInfo().GetId().GetValue()
	rec := &cluster.RecoveredAgent{Info: r.GetInfo(), Peer: r.GetPeerId()}
	m.Recovered[id] = rec
	m.hostnames.record(rec.Peer, rec.Info)
	if rec.Peer != "" {
		m.peers[rec.Peer] = id
	}
	m.startReregisterTimer(id, rec)
	m.Publish(view.RecoveredAgentEvent(rec.Info))
}

// startReregisterTimer starts a timer that marks a recovered agent unreachable unless the agent re-registers in time.
// The timeout counts from the last contact with the agent's node, even if that contact was before this leader was
// elected.
func (m *Lifecycle) startReregisterTimer(id string, r *cluster.RecoveredAgent) {
	since := m.Now
	if received, missed := m.Config.LastHeard[r.Peer]; missed && received.Before(since) {
		since = received
	}
	at := since.Add(m.Config.ReregisterTimeout)
	if soon := m.Now.Add(m.Config.GatewayGrace); at.Before(soon) {
		at = soon // give an agent that is already reconnecting time to finish
	}
	r.Absence = m.Timers.Schedule(at, func() {
		r.Absence = m.Timers.Schedule(m.removals.reserve(m.Now), func() { m.markRecoveredUnreachable(id, r) })
	})
}
