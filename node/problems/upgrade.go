package problems

import "strings"

// Upgrade is the state of the cluster's upgrade.
type Upgrade struct {
	Version string
	Blocked string // why it cannot continue, apart from Failed
	Failed  []Node // the nodes that have failed or are overdue, with the cause in Fault

	Unverified  bool   // a node has rejected the release's signature
	WithoutKeys []Node // they accept unsigned releases, unlike other nodes

	Unfinished string // the release of all responding nodes, if an admin has yet to finish the upgrade to it
	Outdated   []Node // the responding nodes that have missed a finished upgrade
}

// RolloutFailure is a node at which a rollout has failed. Kind is that of the rollout.
type RolloutFailure struct{ Node, Peer, Kind, Cause string }

func (f *findings) checkUpgrade(s *Snapshot) {
	for _, r := range s.RolloutFailures {
		p := f.add(NodeRolloutFailed, r.Node, r.Cause)
		p.Subject.ID, p.Remedy = r.Peer, strings.Replace(p.Remedy, " reboot", " "+r.Kind, 3) // not in the node's name
	}
	for _, n := range s.Upgrade.Failed {
		if p := f.addNode(UpgradeFailed, n, "release %s: %s", s.Upgrade.Version, n.Fault); s.Upgrade.Unverified {
			p.Remedy = "run `muster upgrade FILE` with a correctly signed release, or `muster rollout cancel upgrade`"
		}
	}
	for _, n := range s.Upgrade.WithoutKeys {
		p := f.addNode(NodeInsecure, n, "it accepts unsigned releases, although other nodes require a signature")
		p.Remedy, p.part = "set release_keys in its configuration file, and restart its daemon", "release_keys"
	}
	if u := s.Upgrade; u.Unfinished != "" {
		f.addf(UpgradeNotFinished, s.Name, "the cluster keeps its earlier data format, so it rejects features that need %s",
			u.Unfinished)
	}
	for _, n := range s.Upgrade.Outdated {
		f.addNode(NodeOutdated, n, "it runs %s, so it gets no new tasks and cannot vote", n.Version)
	}
	if s.Upgrade.Blocked != "" {
		f.add(UpgradeBlocked, s.Name, s.Upgrade.Blocked)
	}
}
