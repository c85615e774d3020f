package upgrade

import (
	"fmt"
	"maps"
	"slices"

	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
)

// whyIrreversible returns why the plan's rollback must not begin, or "".
func (p *progress) whyIrreversible() string {
	switch {
	case p.plan.isRollback():
		return ""
	case p.plan.Finished:
		return fmt.Sprintf("an admin has finished the upgrade to %s", p.plan.Version())
	}
	return p.rollbackBlocker(p.affectedPeers())
}

// rollbackBlocker returns why some of the peers cannot return to their previous binaries, or "". Workers always can,
// because they do not read the replicated state.
func (p *progress) rollbackBlocker(peers map[string]release.State) string {
	facts := p.tx.Facts()
	for _, m := range facts.Members {
		due := peers[m.Peer] != "" && m.Version == p.plan.Version() && m.Role != waves.Worker
		if due && m.PreviousOperations != 0 && m.PreviousOperations < facts.Operations {
			return fmt.Sprintf("%s cannot return to its previous binary, because the cluster's data needs release %s or later",
				m.Name, oldestReadingRelease(facts))
		}
	}
	return ""
}

func (p *progress) initialRollbackStep(m rollout.Member) step {
	switch reached := p.plan.Undo[m.Peer]; {
	case reached == "" && m.Version == p.plan.Version():
		return step{State: release.Skipped, Reason: "it keeps this release, which the upgrade did not install"}
	case reached == "":
		return step{}
	case !m.Alive:
		return step{State: release.Offline}
	case m.OnTrial, reached == release.Restarting && p.tx.IsAbandoned(waves.Upgrade, m.Peer):
	case reached == release.Restarting && m.Version != p.plan.Version():
		return step{State: release.Current}
	}
	return step{State: release.Waiting}
}

// affectedPeers returns a value for plan.Undo. Restarting stands for any node whose version must be checked first.
func (p *progress) affectedPeers() map[string]release.State {
	peers := map[string]release.State{}
	for _, peer := range slices.AppendSeq(slices.Clone(p.plan.Earlier), maps.Keys(p.plan.Undo)) {
		peers[peer] = release.Restarting
	}
	for peer, s := range p.steps {
		if s.State == release.Restarting || s.State == release.Upgraded {
			peers[peer] = s.State
		} else if s.State == release.Skipped && s.Attempt != "" {
			peers[peer] = release.Restarting
		}
	}
	return peers
}
