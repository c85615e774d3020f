package upgrade

import (
	"context"
	"strings"

	"muster/node/fleet/release"
	"muster/node/fleet/waves"
	"muster/node/problems"
)

// Observe adds the upgrade to the facts from which problems are found.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	status, err := f.Status()
	if err != nil {
		return err
	}
	s.Upgrade = problems.Upgrade{Version: status.Version}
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
		}
	}
	return nil
}
