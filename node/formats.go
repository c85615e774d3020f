package node

import (
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// quorumFormat returns the newest format that the quorum accepts.
func (n *Node) quorumFormat() gate.Format { return registry.FormatOfKind(n.quorum.AcceptedKind()) }

// agentFormat returns the newest format that an agent is known to support.
func (n *Node) agentFormat(agent string) gate.Format {
	return n.peers.Format(string(n.peerOfAgent(agent)))
}
