package node

import (
	"context"
	"net"

	"muster/node/frameworks/jobs/results"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
)

func (n *Node) serveResults(ctx context.Context, s host.Stream) {
	n.logStreamClosed(results.Protocol, s, n.results.Serve(ctx, s, string(s.RemotePeer())))
}

func (n *Node) dialResults(ctx context.Context, peer string) (net.Conn, error) {
	return n.mesh.Dial(ctx, identity.PeerID(peer), results.Protocol)
}

// peerOfAgent returns the member that runs an agent, or "" if it has been removed.
func (n *Node) peerOfAgent(agent string) (peer string) {
	n.terms.Read(func(s *registry.State) {
		if peer = s.Agent(agent).GetPeerId(); s.MemberRemoved(peer) {
			peer = ""
		}
	})
	return peer
}
