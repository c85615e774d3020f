package problems

import "strings"

// Upgrade is the state of the cluster's upgrade.
type Upgrade struct {
	Version string
	Blocked string // why it cannot continue, apart from Failed
	Failed  []Node // the nodes that have failed or are overdue, with the cause in Fault

	Unverified  bool   // a node has rejected the release's signature
	WithoutKeys []Node // they accept unsigned releases, unlike other nodes
}

// RolloutFailure is a node at which a rollout has failed. Command controls that rollout.
type RolloutFailure struct{ Node, Peer, Command, Cause string }

func (f *findings) checkUpgrade(s *Snapshot) {
	for _, r := range s.RolloutFailures {
		p := f.add(NodeRolloutFailed, r.Node, r.Cause)
		p.Subject.ID, p.Remedy = r.Peer, strings.ReplaceAll(p.Remedy, "muster node reboot", r.Command)
	}
	for _, n := range s.Upgrade.Failed {
		if p := f.addNode(UpgradeFailed, n, "release %s: %s", s.Upgrade.Version, n.Fault); s.Upgrade.Unverified {
			p.Remedy = "run `muster upgrade FILE` with a correctly signed release, or `muster upgrade cancel`"
		}
	}
	for _, n := range s.Upgrade.WithoutKeys {
		p := f.addNode(NodeInsecure, n, "it accepts unsigned releases, although other nodes require a signature")
		p.Remedy, p.part = "set release_keys in its configuration file, and restart its daemon", "release_keys"
	}
	if s.Upgrade.Blocked != "" {
		f.add(UpgradeBlocked, s.Name, s.Upgrade.Blocked)
	}
}
