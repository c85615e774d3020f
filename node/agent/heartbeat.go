package agent

import (
	"time"

	"muster/offers/protocol"
)

// heartbeat sends a heartbeat to the leader at the given interval.
func (a *Agent) heartbeat(every time.Duration) {
	a.link.AfterFuncIfConnected(every, func() {
		a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{MarginOffsets: a.localMargins.Load()}}})
		a.heartbeat(every)
	})
}
