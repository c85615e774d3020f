package p2p

import (
	"context"
	"time"

	"muster/p2p/identity"
)

// Vouch sets a flag in this node's next heartbeat to the leader, which then calls its Config.Vouched. The agent uses it
// instead of sending a heartbeat of its own. Vouch returns false and does nothing if that heartbeat may take longer than
// within, if the leader runs an earlier release, or if this node is the leader.
func (m *Mesh) Vouch(within time.Duration) bool {
	leader := m.directory.Leader()
	if !m.host.IsCurrent(leader) || workerHeartbeatInterval(m.directory.Size())+deferPing > within {
		return false
	}
	m.vouching.Store(true)
	return true
}

// handleVouch handles a heartbeat with the flag that Vouch sets.
func (m *Mesh) handleVouch(from identity.PeerID) {
	if m.cfg.Vouched != nil {
		m.host.Go(func(context.Context) { m.cfg.Vouched(from) })
	}
}
