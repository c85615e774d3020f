package agents

import (
	"muster/offers/core/cluster"
	"muster/offers/protocol"
	"muster/offers/view"
)

// maxHistoryTasks is the total number of completed tasks that a new leader requests from the agents. With up to 500
// agents, the limit covers every task that the agents store. In larger clusters it caps the cost of a failover.
const maxHistoryTasks = 100_000

// historyShare returns the number of completed tasks to request from an agent. It returns nil if the agent has already
// sent them, or if completed tasks are not stored.
func (m *Lifecycle) historyShare(a *cluster.Agent) *uint32 {
	if a.HistoryReceived || m.Config.MaxCompletedTasks <= 0 {
		return nil
	}
	agents := max(1, len(m.Agents)+len(m.Recovered))
	return new(uint32((maxHistoryTasks + agents - 1) / agents))
}

// HandleTaskHistory handles an agent's list of the tasks that completed before this leader was elected. The list is
// only published to the view.
func (m *Lifecycle) HandleTaskHistory(a *cluster.Agent, h *protocol.History) {
	a.HistoryReceived = true
	if len(h.GetTasks()) > 0 {
		m.Publish(view.HistoryEvent(h))
	}
}
