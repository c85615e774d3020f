package agents

import (
	"cmp"
	"slices"
	"time"

	"muster/offers/cluster"
	"muster/offers/registry"
)

// ScheduleGC starts the periodic garbage collection of unreachable and gone agents in the replicated state. The
// first collection runs within a minute. Otherwise no collection would run if the leader changed more often than once
// per interval.
func (m *Lifecycle) ScheduleGC() {
	m.scheduleRegistryGC(min(time.Minute, m.Config.RegistryGCInterval))
}

func (m *Lifecycle) scheduleRegistryGC(wait time.Duration) {
	m.After(wait, func() {
		m.evictRemovedMembers()
		for _, id := range m.expiredAgents() {
			m.Propose(removeAgentOp(id),
				func(err error) {
					if err == nil { // after a failure, the next run tries again
						m.publishRemoved(id, false)
					}
				})
		}
		m.scheduleRegistryGC(m.Config.RegistryGCInterval)
	})
}

// evictRemovedMembers drops all but the peer ID of each removed member whose last agent has expired. Until then, the
// member's names stay reserved.
func (m *Lifecycle) evictRemovedMembers() {
	expired := func(peer string) bool {
		agent := m.hostnames.byPeer[peer].agent
		return m.Registry.Agent(agent) == nil && !m.HasPendingChange(agent)
	}
	for _, peer := range cluster.SortedKeys(m.removedPeers) {
		if expired(peer) {
			m.hostnames.members.Remove(foldHostname(m.Registry.Member(peer).GetName()), peer)
			m.Registry.MarkRemoved([]string{peer})
			delete(m.removedPeers, peer)
		}
	}
	for peer, last := range m.hostnames.byPeer {
		if m.Registry.Member(peer) == nil && expired(peer) {
			m.hostnames.agents.Remove(last.name, peer)
			delete(m.hostnames.byPeer, peer)
		}
	}
}

func (m *Lifecycle) isRemoved(peer string) bool {
	return m.removedPeers[peer] || m.Registry.MemberRemoved(peer)
}

// expiredAgents returns the unreachable and gone agents that should be deleted. These are all agents older than
// AgentAge, plus the oldest remaining agents if there are more than AgentCount.
func (m *Lifecycle) expiredAgents() []string {
	var departed []*registry.Agent
	for _, a := range m.Registry.Agents() {
		if a.GetStatus() != registry.Agent_ADMITTED {
			departed = append(departed, a)
		}
	}
	slices.SortStableFunc(departed, func(a, b *registry.Agent) int { return cmp.Compare(a.GetSince(), b.GetSince()) })
	before, over := m.Now.Add(-m.Config.AgentAge).UnixNano(), len(departed)-m.Config.AgentCount
	var out []string
	for i, a := range departed {
		id := a.GetInfo().GetId().GetValue()
		if (i < over || a.GetSince() < before) && !m.HasPendingChange(id) {
			out = append(out, id)
		}
	}
	return out
}
