package agents

import (
	"muster/offers/cluster"
	"muster/offers/registry"
	"muster/offers/view"
)

// RecoverAgent brings in an agent that an earlier leader admitted.
func (m *Lifecycle) RecoverAgent(r *registry.Agent) {
	id := r.GetInfo().GetId().GetValue()
	if r.GetStatus() != registry.Agent_ADMITTED {
		m.publishRemoved(id, r.GetStatus() == registry.Agent_UNREACHABLE)
		return
	}
	m.expectAgent(r)
}

// expectAgent waits for an admitted agent to come, and gives it up in the end.
func (m *Lifecycle) expectAgent(r *registry.Agent) {
	id := r.GetInfo().GetId().GetValue()
	rec := &cluster.Recovered{Info: r.GetInfo(), Peer: r.GetPeerId()}
	m.Recovered[id] = rec
	if rec.Peer != "" {
		m.peers[rec.Peer] = id
	}
	m.awaitReturn(id, rec)
	m.Publish(view.RecoveredAgentEvent(rec.Info))
}

// awaitReturn gives a recovered agent up if it does not come in time: as soon as any other
// silent one, whoever led when it was heard last.
func (m *Lifecycle) awaitReturn(id string, r *cluster.Recovered) {
	since := m.Now
	if heard, missed := m.Config.LastHeard[r.Peer]; missed && heard.Before(since) {
		since = heard
	}
	at := since.Add(m.Config.ReregisterTimeout)
	if soon := m.Now.Add(m.Config.GatewayGrace); at.Before(soon) {
		at = soon // it may be on its way
	}
	r.Absence = m.Timers.Set(at, func() {
		r.Absence = m.Timers.Set(m.removals.turn(m.Now), func() { m.recoveredLost(id, r) })
	})
}
