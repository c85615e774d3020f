package replay

import (
	"fmt"
	"strings"
	"time"

	"muster/offers"
	"muster/offers/replay/describe"
)

// Formatter formats inputs and effects as single lines. Timestamps are printed relative to Since.
type Formatter struct{ Since time.Time }

// Input formats an input.
func (d Formatter) Input(in offers.Input) string {
	text := describe.Messages(d)
	switch in := in.(type) {
	case offers.Start:
		return "start"
	case offers.AgentConnected:
		return strings.TrimSpace(fmt.Sprintf("agent %d connected %s", in.Link, in.Peer))
	case offers.GatewayConnected:
		return strings.TrimSpace(fmt.Sprintf("gateway %d connected %s", in.Link, in.Peer))
	case offers.FromAgent:
		return text.FromAgent(uint64(in.Link), in.Message)
	case offers.FromGateway:
		return text.FromGateway(uint64(in.Link), in.Message)
	case offers.AgentDisconnected:
		return fmt.Sprintf("agent %d disconnected", in.Link)
	case offers.GatewayDisconnected:
		return fmt.Sprintf("gateway %d disconnected", in.Link)
	case offers.Committed:
		if in.Err != nil {
			return fmt.Sprintf("not committed %s: %v", in.Op.Subject(), in.Err)
		}
		return "committed " + in.Op.Subject()
	case offers.BuiltInUsage:
		return fmt.Sprintf("services and jobs of %s use %v", in.Group, in.Total().ByName())
	case offers.NodeShutDown:
		return "node " + in.Peer + " shut down"
	case nil:
		return "no input"
	case offers.Tick:
		return "tick"
	}
	return fmt.Sprintf("%T", in)
}

// Effect formats an effect as it appears in test scenarios.
func (d Formatter) Effect(e offers.Effect) string {
	text := describe.Messages(d)
	switch e := e.(type) {
	case offers.ToAgent:
		return text.ToAgent(uint64(e.Link), e.Message)
	case offers.ToGateway:
		return text.ToGateway(uint64(e.Link), e.Message)
	case offers.Disconnect:
		return text.Disconnect(uint64(e.Link), e.Reason)
	case offers.Propose:
		return text.Propose(e.Op)
	case offers.Publish:
		return text.Publish(e.Event)
	}
	return fmt.Sprintf("%T", e)
}
