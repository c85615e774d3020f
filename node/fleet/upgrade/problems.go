package upgrade

import (
	"context"
	"slices"
	"strings"

	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
	"muster/node/problems"
	"muster/offers/registry/gate"
)

// Observe adds the upgrade to the facts from which problems are found.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	status, err := f.Status()
	if err != nil {
		return err
	}
	facts := f.cfg.Rollouts.Facts()
	s.Upgrade = problems.Upgrade{Version: status.Version, WithoutKeys: nodesWithoutKeys(facts.Members)}
	if !facts.UpgradeFinished() && checkAllAreCurrent(facts) == nil {
		s.Upgrade.Unfinished = gate.CurrentRelease
	}
	for _, m := range facts.Members {
		if m.Alive && m.Outdated && facts.UpgradeFinished() {
			s.Upgrade.Outdated = append(s.Upgrade.Outdated, problems.Node{Peer: m.Peer, Name: m.Name, Version: m.Version})
		}
	}
	stopped := status.State == waves.Stopped
	if stopped {
		s.Upgrade.Blocked = status.Reason
	} else if status.State == waves.AwaitingQuorum {
		s.Upgrade.Blocked = "restarting the next voter would lose the quorum"
	}
	for _, n := range status.Nodes {
		if stopped && (n.Overdue || n.State == release.Failed) || n.Overdue && n.State != release.Restarting {
			cause, _, _ := strings.Cut(n.Reason, "\n") // the rest quotes the daemon's log, which only admins may read
			s.Upgrade.Failed = append(s.Upgrade.Failed, problems.Node{Peer: n.Peer, Name: n.Name, Fault: cause})
			s.Upgrade.Unverified = s.Upgrade.Unverified || release.IsUnverified(cause)
		}
	}
	return nil
}

// nodesWithoutKeys returns the nodes that accept unsigned releases, if any other node requires a signature.
func nodesWithoutKeys(members []rollout.Member) (nodes []problems.Node) {
	if !slices.ContainsFunc(members, func(m rollout.Member) bool { return m.Consent == signedOnly }) {
		return nil
	}
	for _, m := range members {
		if m.Consent == accepting {
			nodes = append(nodes, problems.Node{Peer: m.Peer, Name: m.Name})
		}
	}
	return nodes
}
