package node

import (
	"net/http"
	"slices"

	"muster/node/api"
	"muster/node/fleet/nodehistory"
	"muster/node/frameworks/builtin"
	"muster/node/monitoring/events"
	"muster/node/peers"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

func (n *Node) newHistory() *nodehistory.Feature {
	members := n.mesh.Directory()
	return nodehistory.New(nodehistory.Config{
		Terms: n.terms, Client: n.forwarder, Changed: members.Changed, Log: n.log,
		Observe: func(peer string) nodehistory.Observation {
			d, _ := members.SharedNode(identity.PeerID(peer))
			return observationOf(d)
		},
		Down: func() map[string]nodehistory.Observation {
			down := map[string]nodehistory.Observation{}
			for _, d := range members.DownNodes() {
				down[string(d.Peer)] = observationOf(d)
			}
			return down
		},
		Leadership: func() (term uint64, isVoter bool) {
			l := n.peers.Leadership()
			if l.Leader != "" {
				term = l.Term
			}
			return term, slices.Contains(l.Voters, n.mesh.ID())
		},
	})
}

func observationOf(d directory.Node) nodehistory.Observation {
	return nodehistory.Observation{
		Alive: d.Alive, LastSeen: d.LastSeen, Started: d.Started, Boot: d.Labels[peers.BootLabel], Version: d.Version,
	}
}

func (n *Node) newEvents() *events.Feature {
	return events.New(events.Config{
		Self: string(n.mesh.ID()), Terms: n.terms, Store: n.audit.Log(), FlushRequests: n.audit.Flush,
		ACLs: n.acls, Log: n.log, VotersChanged: n.mesh.Directory().CoreChanged,
		SeesCluster: func(r *http.Request) bool { return api.Config{ACLs: n.acls}.Visibility(r).Unrestricted() },
		Voters: func() (voters []string) {
			for _, v := range n.peers.Leadership().Voters {
				voters = append(voters, string(v))
			}
			return voters
		},
	})
}

func (n *Node) recordWorkloadEvent(r builtin.Report) {
	report := events.Report{
		Kind: events.Service, Subject: r.Service, Topic: r.Topic, Message: r.Message, Failed: r.Failed,
	}
	if r.Job != "" {
		report.Kind = events.Job
		report.Subject = r.Job
	}
	n.events.Record(report)
}
