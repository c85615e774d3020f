package agents

import (
	"cmp"
	"slices"
	"time"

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
