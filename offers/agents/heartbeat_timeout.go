package agents

import (
	"time"

	"muster/offers/cluster"
)

// Heard notes that an agent is alive.
func (m *Lifecycle) Heard(a *cluster.Agent) {
	a.Heard = m.Now
	if a.Silence == nil {
		m.listen(a)
	}
}

// listen arms an agent's silence timer. It is moved on when it fires, not at every
// message.
func (m *Lifecycle) listen(a *cluster.Agent) {
	m.whenSilent(a, a.Heard.Add(m.Config.AgentTimeout), func() {
		m.whenSilent(a, m.removals.turn(m.Now), func() { m.markUnreachable(a, "health check timed out") })
	})
}

// whenSilent does something at a time, unless the agent is gone or was heard by then.
func (m *Lifecycle) whenSilent(a *cluster.Agent, at time.Time, do func()) {
	a.Silence = m.Timers.Set(at, func() {
		a.Silence = nil
		switch {
		case m.Busy(a.ID) || m.Agents[a.ID] != a:
		case m.Now.Sub(a.Heard) < m.Config.AgentTimeout:
			m.listen(a)
		default:
			do()
		}
	})
}

// agentUnlinked takes in that an agent's link ended: nothing of it is offered until
// it is back.
func (m *Lifecycle) agentUnlinked(a *cluster.Agent) {
	a.Link = nil
	m.withdraw(a)
	m.Timers.Stop(a.Absence)
	a.Absence = m.After(m.Config.ReregisterTimeout, func() {
		a.Absence = m.Timers.Set(m.removals.turn(m.Now), func() {
			if !m.Busy(a.ID) && m.Agents[a.ID] == a {
				m.markUnreachable(a, "agent did not reregister within "+m.Config.ReregisterTimeout.String())
			}
		})
	})
}
