package node

import (
	"errors"
	"fmt"
	"os"

	"muster/consensus"
	"muster/p2p/identity"
)

// ErrEpoch is returned by Run when the node learns that the cluster has been through a disaster recovery, which starts
// a new epoch. The caller must create a new Node, which then joins the recovered quorum.
var ErrEpoch = errors.New("the cluster was recovered and continues in a new epoch")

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

// ErrLost is returned by Run when the node's Raft log was damaged. The caller must create a new Node. The leader then
// sends that node a fresh copy of the log.
var ErrLost = errors.New("the Raft log was damaged and has been moved aside")

// moveDamagedLog moves a damaged Raft log aside if other members may have an intact copy. If this is the only copy, it
// is left untouched for the operator.
func (n *Node) moveDamagedLog(damage error) error {
	if !n.mesh.Met() {
		return fmt.Errorf("%w; no other node has a copy: use `muster cluster snapshot restore` to restore the cluster from a snapshot", damage)
	}
	aside, err := consensus.MoveLogAside(n.cfg.QuorumDir())
	if err != nil {
		return errors.Join(damage, err)
	}
	n.log.Error("the Raft log is damaged and is being moved aside; this node votes again once the leader has resent the log; if no leader can be elected, run muster cluster recover on a node that has a copy",
		"aside", aside, "err", damage)
	return ErrLost
}
