package offers

import (
	"muster/offers/core/cluster"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// Input is an event for Master.Step. The caller must not modify its messages after passing it in.
type Input interface{ input() }

type (
	// Start must be the first input of a Master. It loads the agents and frameworks from the replicated state and
	// starts their timeouts.
	Start struct{}

	// AgentConnected reports a new link on which an agent will register.
	AgentConnected struct {
		Link cluster.Link
		Peer string // peer ID of the agent's node; empty if unknown
	}
	FromAgent struct {
		Link    cluster.Link
		Message *protocol.AgentToMaster
	}
	AgentDisconnected struct{ Link cluster.Link }

	// NodeShutDown reports that a node's daemon has stopped, and that its machine is killing the tasks.
	NodeShutDown struct{ Peer string }

	// GatewayConnected reports a new link from a node's HTTP gateway.
	GatewayConnected struct {
		Link cluster.Link
		Peer string
	}
	FromGateway struct {
		Link    cluster.Link
		Message *protocol.GatewayToMaster
	}
	GatewayDisconnected struct{ Link cluster.Link }

	// Committed is the result of a Propose effect. Err is nil if the operation was committed.
	Committed struct {
		Op  *registry.Op
		Err error
	}

	// BuiltInUsage reports how much of a group's quota its services and jobs use. See Master.GroupUsage.
	BuiltInUsage struct {
		Group string
		tenant.Usage
	}

	// Tick reports that the time returned by Deadline has been reached. Extra Ticks are harmless.
	//
	// A caller that is behind passes it with an earlier time: the arrival of the oldest agent input that is still
	// queued. The Master marks no agent unreachable until that time has passed the agent's timeout.
	Tick struct{}
)

func (Start) input() {}

func (AgentConnected) input() {}

func (FromAgent) input() {}

func (AgentDisconnected) input() {}

func (GatewayConnected) input() {}

func (FromGateway) input() {}

func (GatewayDisconnected) input() {}

func (Committed) input() {}

func (BuiltInUsage) input() {}

func (NodeShutDown) input() {}

func (Tick) input() {}
