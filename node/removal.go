package node

import (
	"muster/node/fleet/nodehistory"
	"muster/node/fleet/removal"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

func (n *Node) newRemoval(history *nodehistory.Feature) *removal.Feature {
	known := n.mesh.Directory()
	return removal.New(removal.Config{
		Terms: n.terms, Members: n.peers.Members, Cluster: n.problems.Members,
		OfflineSince: history.OfflineSince, Log: n.log,
		Changed: func() <-chan struct{} {
			core, all := known.CoreChanged(), known.Changed()
			if known.Size() > directory.SmallCluster { // only the voters' addresses are observed
				return core
			}
			return all
		},
		Observe: func(peer string) removal.Observation {
			d, _ := known.SharedNode(identity.PeerID(peer))
			o := removal.Observation{LastSeen: d.LastSeen}
			// The workers of a large cluster receive only the voters' records.
			if known.Size() <= directory.SmallCluster || known.IsVoter(d.Peer) {
				o.Addresses = host.HostPorts(d.Addresses)
			}
			return o
		},
	})
}
