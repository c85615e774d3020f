package p2p

import (
	"context"
	"time"

	"muster/p2p/identity"
)

// ReportAgentAlive tells the leader that this node's agent is alive, by setting a flag in the next mesh heartbeat. The
// leader then calls its Config.OnAgentAlive. This saves the agent from sending its own heartbeat.
//
// ReportAgentAlive does nothing and returns false if the next heartbeat may not be sent within the given time, or if this
// node is the leader or not connected to it.
func (m *Mesh) ReportAgentAlive(within time.Duration) bool {
	leader := m.directory.Leader()
	if !m.connectedTo(leader) || workerHeartbeatInterval(m.directory.Size())+deferPing > within {
		return false
	}
	m.vouching.Store(true)
	return true
}

// handleVouch runs on the leader when a member's heartbeat reports that its agent is alive.
func (m *Mesh) handleVouch(from identity.PeerID) {
	if m.cfg.OnAgentAlive != nil {
		m.host.Go(func(context.Context) { m.cfg.OnAgentAlive(from) })
	}
}
