package agents

import (
	"cmp"
	"slices"
	"time"

	"muster/offers/registry"
)

// ScheduleAging forgets agents that departed long ago, now and then, and the oldest
// of too many. The first time is soon: no leader may last for a whole interval.
func (m *Lifecycle) ScheduleAging() { m.ageAfter(min(time.Minute, m.Config.RegistryGCInterval)) }

func (m *Lifecycle) ageAfter(wait time.Duration) {
	m.After(wait, func() {
		for _, id := range m.aged() {
			m.Propose(forgetAgent(id),
				func(err error) {
					if err == nil { // what stays is looked at again the next time
						m.publishRemoved(id, false)
					}
				})
		}
		m.ageAfter(m.Config.RegistryGCInterval)
	})
}

// aged returns the departed agents that are to be forgotten by now.
func (m *Lifecycle) aged() []string {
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
		if (i < over || a.GetSince() < before) && !m.Busy(id) {
			out = append(out, id)
		}
	}
	return out
}
