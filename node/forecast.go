package node

import (
	"context"
	"os"
	"time"

	"muster/node/problems"
	"muster/node/users/expiry"
)

func (n *Node) observeTokens(_ context.Context, s *problems.Snapshot) error {
	tokens, err := expiry.Find(n.terms.Read, time.Now())
	if err == nil {
		s.Tokens = tokens
	}
	return err
}

// findDiskShortages returns the backups and the release that would not fit on this node.
func (n *Node) findDiskShortages() (found []problems.DiskShortage) {
	if needed := n.estimateReleaseBytes(); needed > 0 {
		if spare, fits := n.volumes.Fits(n.cfg.Dir, needed); !fits {
			found = append(found, problems.DiskShortage{Directory: n.cfg.Dir, Needed: needed, Spare: spare})
		}
	}
	for _, s := range n.volumes.Shortages() {
		found = append(found, problems.DiskShortage(s))
	}
	return found
}

// estimateReleaseBytes returns the size of a binary like the running one, plus its tarball. It returns 0 if the node
// installs no releases, or the size is unknown.
func (n *Node) estimateReleaseBytes() int64 {
	if n.machine.Trial == nil || n.cfg.NoUpgrades {
		return 0
	}
	binary, err := os.Stat("/proc/self/exe")
	if err != nil {
		return 0
	}
	return binary.Size() * 3 / 2
}
