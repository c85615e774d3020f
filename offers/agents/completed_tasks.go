package agents

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/protocol"
	"muster/offers/view"
)

// historyWanted is how many tasks that ended before it led a leader wants to hear of, those of all
// agents together: of up to 500 agents all that these remember. In larger clusters the history of a
// failover is bounded by that, and not by what has ever ended.
const historyWanted = 100_000

// historyShare is how many of these an agent is asked for; none if it has told already, or nobody
// keeps them.
func (m *Lifecycle) historyShare(a *cluster.Agent) *uint32 {
	if a.HistoryTold || m.Config.MaxCompletedTasks <= 0 {
		return nil
	}
	agents := max(1, len(m.Agents)+len(m.Recovered))
	return proto.Uint32(uint32((historyWanted + agents - 1) / agents))
}

// History takes in what ended on an agent before this leader led. It concerns nobody but those who read.
func (m *Lifecycle) History(a *cluster.Agent, h *protocol.History) {
	a.HistoryTold = true
	if len(h.GetTasks()) > 0 {
		m.Publish(view.HistoryEvent(h))
	}
}
