package node

import (
	"errors"
	"fmt"
	"net"

	"google.golang.org/protobuf/proto"

	"muster/node/fleet/rollout"
	"muster/node/link"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// authorizedPort is a link.Acceptor that accepts only authorized peers. Only the leader can authorize a peer, so other
// nodes return ErrNotLeading.
type authorizedPort[In, Out proto.Message] struct {
	link.Acceptor[In, Out]
	leading link.LeaderReplicaFunc
	may     func(peer string) error
}

func (g authorizedPort[In, Out]) Open(peer string, down link.Sender[Out]) (uint64, link.Receiver[In], error) {
	if r, _ := g.leading(); r == nil {
		return 0, nil, link.ErrNotLeading
	}
	if err := g.may(peer); err != nil {
		return 0, nil, err
	}
	return g.Acceptor.Open(peer, down)
}

// handleLinks serves a link protocol to the peers that may use it.
func handleLinks[In, Out proto.Message](
	n *Node, name string, port link.Acceptor[In, Out], may func(peer string) error, pacer *link.Pacer,
) {
	port = authorizedPort[In, Out]{port, n.master.Leading, may}
	closed := func(s host.Stream, err error) { n.logStreamClosed(name, s, err) }
	n.mesh.Handle(name, peers.LimitedLinkHandler(n.peers.IsConfined, port, pacer, closed))
}

// checkAgent returns why a peer's agent may not register, or nil. A node that has missed a finished upgrade is treated
// as if it were still offline until it has caught up, so no scheduler needs to know an agent's release.
func (n *Node) checkAgent(peer string) error {
	if err := n.admin.CheckRunsTasks(peer); err != nil {
		return err
	}
	d, _ := n.mesh.Directory().Node(identity.PeerID(peer))
	if n.quorum.UpgradeFinished() && rollout.LacksCurrentRelease(d) {
		return fmt.Errorf("the cluster needs release %s or later: upgrade this node with `muster upgrade FILE`, or by hand",
			gate.CurrentRelease)
	}
	return nil
}

// viewForMember returns a link.LeaderReplicaFunc that yields the leader's view only if peer is a member.
func (n *Node) viewForMember(peer string) link.LeaderReplicaFunc {
	return func() (*link.Replica, uint64) {
		r, term := n.master.Leading()
		if r == nil || n.admin.CheckMember(peer) != nil {
			return nil, 0
		}
		return r, term
	}
}

// voterListener accepts Raft streams only from peers that are allowed to vote. It checks the role in the peer's
// certificate instead of the replicated state. A node that has been offline may not know yet that the current leader is
// a member.
type voterListener struct {
	net.Listener
	n *Node
}

func (e voterListener) Accept() (net.Conn, error) {
	for {
		c, err := e.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if e.n.mayVote(c.RemoteAddr().String()) {
			return c, nil
		}
		e.n.logStreamClosed(raftProtocol, c.(host.Stream),
			errors.Join(errors.New("the peer's node role does not allow it to vote"), c.(host.Stream).Reset()))
	}
}

func (n *Node) mayVote(peer string) bool {
	removed := false
	n.quorum.Read(func(s *registry.State) { removed = s.MemberRemoved(peer) })
	c := n.mesh.CertificateOf(identity.PeerID(peer))
	return c != nil && !removed && registry.MayVote(c.Role)
}
