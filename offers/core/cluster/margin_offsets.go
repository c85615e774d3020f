package cluster

import (
	"math"

	"muster/offers/protocol"
)

// MarginOffsets is the sum of the corrections that one or more agents have learned for their usage predictions. The
// leader sends each agent the sum over all other agents. This speeds up learning, because a whole cluster collects as
// many samples in an hour as one node does in days.
type MarginOffsets struct {
	nodes     int
	cpus, mem float64
}

// maxMarginOffset is the largest offset that an agent may report. It limits how much one agent can influence the
// predictions of other agents.
const maxMarginOffset = 2.5

// Record updates the sum with the offsets that an agent reports in msg, replacing the agent's previous offsets. If msg
// is nil or invalid, the agent's offsets are removed from the sum.
func (l *MarginOffsets) Record(a *Agent, msg *protocol.Lessons) {
	l.add(a.MarginOffsets, -1)
	a.MarginOffsets = MarginOffsets{}
	if msg.GetNodes() == 1 && math.Abs(msg.GetCpus()) <= maxMarginOffset && math.Abs(msg.GetMem()) <= maxMarginOffset {
		a.MarginOffsets = MarginOffsets{1, msg.GetCpus(), msg.GetMem()}
	}
	l.add(a.MarginOffsets, 1)
}

func (l *MarginOffsets) add(o MarginOffsets, times int) {
	l.nodes += times * o.nodes
	l.cpus += float64(times) * o.cpus
	l.mem += float64(times) * o.mem
}

// Without returns the sum minus an agent's own offsets, for sending to that agent. It returns nil if the agent does not
// report offsets.
func (l MarginOffsets) Without(own MarginOffsets) *protocol.Lessons {
	if own.nodes == 0 {
		return nil
	}
	l.add(own, -1)
	return &protocol.Lessons{Nodes: new(uint32(l.nodes)), Cpus: new(l.cpus), Mem: new(l.mem)}
}
