package network

import (
	"context"

	"muster/node/api/logsource"
	"muster/node/feature"
	"muster/node/netmap"
	"muster/node/network/ingress"
	"muster/node/network/ingress/accesslogapi"
	"muster/node/peers"
)

func (f *Feature) accessLogRoutes() []feature.Route {
	return accesslogapi.Routes(accesslogapi.Config{
		Dir: ingress.AccessLogDir(f.cfg.Node.ClusterNetworkDir()), ACLs: f.cfg.ACLs, Nodes: f.ingressNodes,
	})
}

// ingressNodes combines two sources. The mesh's directory lacks the nodes that have been offline for long, and the
// network map lacks those outside the cluster network.
func (f *Feature) ingressNodes(ctx context.Context) (nodes []logsource.AccessNode) {
	f.cfg.Mesh.AwaitDirectory(ctx)
	known := map[netmap.NodeID]bool{}
	for _, d := range f.cfg.Mesh.Directory().Nodes() {
		known[netmap.NodeID(d.Peer)] = true
		if d.Labels[peers.IngressLabel] != "" {
			nodes = append(nodes, logsource.AccessNode{Peer: string(d.Peer), Name: d.Name, Offline: !d.Alive})
		}
	}
	for id, n := range f.Map().Nodes {
		if n.Ingress && !known[id] {
			nodes = append(nodes, logsource.AccessNode{Peer: string(id), Name: n.Name, Offline: true})
		}
	}
	return nodes
}
