package node

import (
	"muster/node/api/browse"
	"muster/node/problems"
	"muster/node/problems/monitor"
	"muster/node/problems/sources"
)

func newProblemMonitor(n *Node, members func() []browse.Member) (*monitor.Monitor, error) {
	m := sources.NewMonitor(sources.Daemon{
		Mesh: n.mesh, Peers: n.peers, Agent: n.agent, ACLs: n.acls, Client: n.forwarder,
		View: n.views.Snapshot, Members: members, Network: n.network.Status, Schedulers: n.services, CSI: n.csi,
		Deadlines: func(r *problems.Report) {
			if r.TLSExpires = n.tls.Expires(); n.snapshots != nil {
				r.SnapshotDue = n.snapshots.Due()
			}
		},
	})
	return m, n.metrics.Register(m)
}
