package node

import (
	"context"
	"time"

	"muster/node/peers"
	"muster/node/rewind"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// newRewindDetector returns the outermost port for agents. A registration that it rejects changes nothing.
func (n *Node) newRewindDetector() *rewind.Detector {
	n.witness = &rewind.Witness{Testify: n.testify}
	return rewind.New(rewind.Config{
		Self: string(n.mesh.ID()), Next: n.agentGuard, Applied: n.quorum.Applied, Members: n.listWitnesses,
		ChangedSince: n.listChangedWitnesses, Query: n.queryWitness, Log: n.log,
		IsAlive: func(peer string) bool {
			d, _ := n.mesh.Directory().SharedNode(identity.PeerID(peer))
			return d.Alive
		},
	})
}

func (n *Node) listChangedWitnesses(since uint64) (peers []string, revision uint64, changed <-chan struct{}) {
	changed = n.mesh.Directory().Changed()
	ids, revision := n.mesh.Directory().ChangedSince(since)
	for _, id := range ids {
		peers = append(peers, string(id))
	}
	return peers, revision, changed
}

func (n *Node) listWitnesses() []rewind.Member {
	var members []rewind.Member
	for _, d := range n.mesh.Directory().SharedNodes() {
		mayVote := !d.Confined && registry.MayVote(d.Labels[peers.RoleLabel])
		members = append(members, rewind.Member{Peer: string(d.Peer), Name: d.Name, Alive: d.Alive, MayVote: mayVote})
	}
	return members
}

func (n *Node) queryWitness(ctx context.Context, peer string, q rewind.Query) (rewind.Testimony, error) {
	if peer == string(n.mesh.ID()) {
		return n.witness.Answer(ctx, q)
	}
	s, err := n.mesh.Dial(ctx, identity.PeerID(peer), rewind.Protocol)
	if err != nil {
		return rewind.Testimony{}, err
	}
	return q.Send(s)
}

// serveWitness serves only the nodes that may lead, because a query can make this node report a problem.
func (n *Node) serveWitness(ctx context.Context, s host.Stream) {
	if c := n.mesh.CertificateOf(s.RemotePeer()); c == nil || !registry.MayVote(c.Role) {
		n.logStreamClosed(rewind.Protocol, s, s.Reset())
		return
	}
	n.logStreamClosed(rewind.Protocol, s, n.witness.Serve(ctx, s))
}

// testify returns the latest state of the cluster that this node has seen.
func (n *Node) testify(ctx context.Context) (seen rewind.Testimony, err error) {
	known := n.mesh.Directory()
	l, _ := known.Leadership()
	seen = rewind.Testimony{Epoch: known.Epoch(), Term: max(l.Term, n.agent.State().Term)}
	if known.HasLiveLeader(time.Now()) {
		seen.Leader = string(l.Leader)
	}
	if n.suspended == nil { // otherwise the agent does not run
		seen.Receipt, err = n.agent.Receipt(ctx)
	}
	return seen, err
}
