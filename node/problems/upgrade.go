package problems

import "strings"

// Upgrade is the state of the cluster's upgrade.
type Upgrade struct {
	Version string
	Blocked string // why it cannot continue, apart from Failed
	Failed  []Node // the nodes that have failed or are overdue, with the cause in Fault
}

// RolloutFailure is a node at which a rollout has failed. Command controls that rollout.
type RolloutFailure struct{ Node, Peer, Command, Cause string }

func (f *findings) checkUpgrade(s *Snapshot) {
	for _, r := range s.RolloutFailures {
		p := f.add(NodeRolloutFailed, r.Node, r.Cause)
		p.Subject.ID, p.Remedy = r.Peer, strings.ReplaceAll(p.Remedy, "muster node reboot", r.Command)
	}
	for _, n := range s.Upgrade.Failed {
		f.addNode(UpgradeFailed, n, "release %s: %s", s.Upgrade.Version, n.Fault)
	}
	if s.Upgrade.Blocked != "" {
		f.add(UpgradeBlocked, s.Name, s.Upgrade.Blocked)
	}
}
