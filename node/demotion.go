package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/offers/registry"
)

// ErrDemoted is returned by Run when the node has lost the right to vote. The caller must create a new Node, which
// deletes the replicated state.
var ErrDemoted = errors.New("this node may no longer vote")

// demotionDelay lets the request for a demotion finish, because its client may be connected to the demoted node.
const demotionDelay = 2 * time.Second

func (n *Node) checkDemotion(ctx context.Context, agent string) error {
	if s := n.services.Kubernetes.Supervisor(); s != nil {
		return s.CheckDemotion(ctx, agent)
	}
	return nil
}

// watchDemotion returns ErrDemoted after the node has received a certificate that may not vote.
func (n *Node) watchDemotion(ctx context.Context) error {
	var restart <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-restart:
			return ErrDemoted
		case <-n.mesh.CertificateRenewed():
			if !registry.MayVote(n.mesh.Certificate().Role) {
				restart = time.After(demotionDelay)
			}
		}
	}
}

// deleteReplicatedState deletes the node's Raft logs, including those of earlier epochs.
func (n *Node) deleteReplicatedState() error {
	parent, name := filepath.Split(n.cfg.QuorumDir())
	entries, err := os.ReadDir(filepath.Clean(parent))
	for _, e := range entries {
		if e.Name() == name || strings.HasPrefix(e.Name(), name+".epoch-") {
			err = errors.Join(err, emptyDir(filepath.Join(parent, e.Name())))
		}
	}
	if err != nil {
		return fmt.Errorf("delete the replicated state, because this node may not vote: %w", err)
	}
	return nil
}

// emptyDir keeps the directory itself, which may be a mount point or a link to another disk.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}
