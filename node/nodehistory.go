package node

import (
	"muster/node/fleet/nodehistory"
	"muster/node/peers"
	"muster/p2p/identity"
)

func (n *Node) newHistory() *nodehistory.Feature {
	directory := n.mesh.Directory()
	return nodehistory.New(nodehistory.Config{
		Terms: n.terms, Changed: directory.Changed, Log: n.log,
		Observe: func(peer string) nodehistory.Observation {
			d, _ := directory.Node(identity.PeerID(peer))
			return nodehistory.Observation{
				Alive: d.Alive, LastSeen: d.LastSeen, Started: d.Started, Boot: d.Labels[peers.BootLabel], Version: d.Version,
			}
		},
	})
}
