package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
)

func (n *Node) newQuorum() (*consensus.Quorum, error) {
	if !registry.MayVote(n.mesh.Certificate().Role) {
		if err := n.deleteReplicatedState(); err != nil {
			return nil, err
		}
	}
	return consensus.New(consensus.Config{
		Node: string(n.mesh.ID()), Dir: n.cfg.QuorumDir(),
		Heartbeat: n.cfg.Heartbeat, Voters: n.cfg.Voters, Log: n.log,
		// Use the certificate's role and not the role setting. A voter whose setting has changed must still run Raft,
		// so that the leader can demote it.
		NeverVotes:    !registry.MayVote(n.mesh.Certificate().Role),
		DelayCampaign: n.mesh.LacksWorkers, ClusterSize: n.mesh.Directory().Size,
		// n.peers is still nil here, but is set before the quorum calls these functions.
		Nodes: func() []elect.Node { return n.peers.VoterCandidates() }, SupportedKind: func(peer string) int { return n.peers.SupportedKind(peer) }, OnLead: n.lead,
	}, consensus.Transport{
		Dial: func(ctx context.Context, peer string) (net.Conn, error) {
			conn, err := n.mesh.DialEarly(ctx, identity.PeerID(peer), n.raftProtocol())
			if errors.Is(err, host.ErrOldRelease) {
				return nil, fmt.Errorf("%w: %w", consensus.ErrLogged, err)
			}
			return conn, err
		},
		DialSide: func(ctx context.Context, peer string) (net.Conn, error) {
			return n.mesh.DialSide(ctx, identity.PeerID(peer), n.raftProtocol())
		},
		Listener:   voterListener{n.mesh.Listener(n.raftProtocol()), n},
		PeerExited: func(ctx context.Context, peer string) bool { return n.mesh.PeerExited(ctx, identity.PeerID(peer)) },
	})
}

// raftProtocol returns the Raft protocol name for this node's epoch, so that voters of different epochs cannot
// communicate.
func (n *Node) raftProtocol() string {
	if n.epoch == 0 {
		return raftProtocol
	}
	return fmt.Sprintf("%s/epoch-%d", raftProtocol, n.epoch)
}

// runQuorum runs the quorum once the mesh is ready, because a leader must be able to announce itself.
func (n *Node) runQuorum(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-n.mesh.Ready():
	}
	n.log.Info("node started", "peer", n.mesh.ID(), "name", n.cfg.Name, "role", n.role(), "api", n.cfg.API, "agent_api", n.cfg.AgentAPI)
	return n.quorum.Run(ctx)
}

// ErrNewEpoch is returned by Run when the node learns that the cluster has been through a disaster recovery, which
// starts a new epoch. The caller must create a new Node, which then joins the recovered quorum.
var ErrNewEpoch = errors.New("the cluster was recovered and continues in a new epoch")

// adoptEpoch moves the Raft log of the previous epoch aside, where an operator can inspect it, and persists the new
// epoch.
func (n *Node) adoptEpoch() error {
	l, _ := n.mesh.Directory().Leadership()
	aside := fmt.Sprintf("%s.epoch-%d", n.cfg.QuorumDir(), n.epoch)
	err := os.RemoveAll(aside)
	if err == nil {
		err = os.Rename(n.cfg.QuorumDir(), aside)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("move the old Raft log aside: %w", err)
	}
	return identity.SetEpoch(n.cfg.IdentityDir(), l.Epoch)
}

// ErrRaftLogLost is returned by Run when the node's Raft log was damaged. The caller must create a new Node. The leader
// then sends that node a fresh copy of the log.
var ErrRaftLogLost = errors.New("the Raft log was damaged and has been moved aside")

// moveDamagedLog moves a damaged Raft log aside if other members may have an intact copy. If this is the only copy, it
// is left untouched for the operator.
func (n *Node) moveDamagedLog(damage error) error {
	if !n.mesh.HasSeenMembers() {
		return fmt.Errorf("%w; no other node has a copy: use `muster cluster snapshot restore` to restore the cluster from a snapshot", damage)
	}
	aside, err := consensus.MoveLogAside(n.cfg.QuorumDir())
	if err != nil {
		return errors.Join(damage, err)
	}
	n.log.Error("the Raft log is damaged and is being moved aside; this node votes again once the leader has resent the log; if no leader can be elected, run muster cluster recover on a node that has a copy, or else muster cluster snapshot restore",
		"aside", aside, "err", damage)
	return ErrRaftLogLost
}
