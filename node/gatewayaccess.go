package node

import (
	"context"
	"net/http"

	"muster/node/api"
	"muster/node/gateway/guard"
	"muster/node/peers"
)

// gatewayGuard returns the checks for the gateway and view links of other members.
func (n *Node) gatewayGuard() *guard.Guard {
	return &guard.Guard{
		Master: n.master.GatewayAcceptor(), MayVote: n.mayVote, Verify: n.forwarder.Verify, Users: n.auth.Users,
		Read: n.quorum.Read, Node: n.cfg.Name, Audit: n.audit.Add,
	}
}

// serveRelayedReads serves the reads of the master API that confined members relay for their clients.
func (n *Node) serveRelayedReads(ctx context.Context, masterAPI http.Handler) error {
	handler := n.forwarder.MasterAPIHandler(masterAPI)
	listener := n.peers.Listener(peers.MasterAPIProtocol, peers.MaxMasterAPIConns)
	return api.Serve(ctx, listener, handler, peers.MaxMasterAPIConns, nil, n.log)
}
