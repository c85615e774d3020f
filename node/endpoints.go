package node

import (
	"context"
	"net/http"

	"muster/node/api"
	"muster/node/leader"
	"muster/node/peers"
)

// serveMembers serves the HTTP requests that other members send over the mesh protocol with the given name.
func (n *Node) serveMembers(ctx context.Context, p leader.Protocol, name string, maxConnections int) error {
	handler := lazyHandler(func() http.Handler { return n.forwarder.MemberHandler(p) })
	return api.Serve(ctx, n.mesh.Listener(name), handler, maxConnections, nil, n.log)
}

// serveAgent serves requests to this node's agent API that other members forward.
func (n *Node) serveAgent(ctx context.Context) error {
	return api.Serve(ctx, n.mesh.Listener(peers.OperateProtocol), n.remoteAgentAPI, peers.MaxOperateConns, nil, n.log)
}

// routes returns the routes of all features.
func (n *Node) routes() (all []leader.Route) {
	for _, f := range n.features {
		all = append(all, f.Routes()...)
	}
	return all
}
