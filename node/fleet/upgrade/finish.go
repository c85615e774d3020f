package upgrade

import (
	"net/http"

	"muster/node/feature"
	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// serveFinish raises the cluster's format. It shares the lock of the rollouts, so that it cannot overlap with the start
// of a rollback.
func (f *Feature) serveFinish(r *http.Request, _ struct{}) (any, error) {
	feature.ReportChanged(r.Context(), gate.CurrentRelease)
	var result release.FinishPlan
	_, err := f.cfg.Rollouts.Edit(r, waves.Upgrade, func(tx *rollout.Tx, before rollout.View) error {
		if err := checkFinish(tx.Facts(), before); err != nil {
			return err
		}
		result = describeFinish(tx.Facts())
		if p, ok := before.Progress.(*progress); ok && !p.plan.isRollback() && !p.plan.Finished {
			if p.plan.supports(registry.NewestKind() + 1) {
				return feature.Errorf(http.StatusConflict, "the leader does not run %s yet: upgrade all nodes first, "+
					"or run `muster rollout rollback upgrade`", p.plan.Version())
			}
			result.Changes = true
			p.plan.Finished = true
			f.storePlan(tx, p.plan)
		}
		if !result.RaisesFormat || feature.IsDryRun(r) {
			return nil
		}
		return f.cfg.Terms.Current().Commit(r.Context(), registry.RaiseFormatOp(gate.Current))
	})
	return result, err
}

// checkFinish returns an error if a node still needs the previous format, or may be about to return to it.
func checkFinish(facts rollout.Facts, v rollout.View) error {
	if isChangingNodes(v) {
		return errStillRunning(v)
	}
	if p, ok := v.Progress.(*progress); ok && p.plan.isRollback() && !v.Rollout.State.IsFinished() {
		return errStillRunning(v)
	}
	if facts.UpgradeFinished() {
		return nil
	}
	return checkAllAreCurrent(facts)
}

// checkAllAreCurrent returns an error unless the whole quorum and all responding workers run this release.
func checkAllAreCurrent(facts rollout.Facts) error {
	for _, m := range facts.Members {
		inQuorum := m.Role != waves.Worker
		switch {
		case !inQuorum && !m.Alive:
			continue
		case m.Version == "":
			return feature.Errorf(http.StatusConflict,
				"the release of %s is unknown, and it is in the quorum: start it, or wait until it has been replaced", m.Name)
		case !m.Alive && m.Outdated:
			return feature.Errorf(http.StatusConflict,
				"%s runs %s, and is unresponsive: start it, or remove it with `muster node rm %[1]s`", m.Name, m.Version)
		case m.OnTrial:
			return feature.Errorf(http.StatusConflict, "%s is restarting with a new binary or new settings: try again", m.Name)
		case m.Outdated:
			return feature.Errorf(http.StatusConflict, "%s runs %s: upgrade it first, with `muster upgrade FILE` or by hand",
				m.Name, m.Version)
		}
	}
	return nil
}

func describeFinish(facts rollout.Facts) release.FinishPlan {
	unfinished := !facts.UpgradeFinished()
	plan := release.FinishPlan{
		Release: gate.CurrentRelease, Changes: unfinished, RaisesFormat: unfinished, OlderNodes: []string{},
	}
	for _, m := range facts.Members {
		if m.Outdated || m.Version == "" {
			plan.OlderNodes = append(plan.OlderNodes, m.Name)
		}
	}
	return plan
}

func oldestReadingRelease(facts rollout.Facts) string {
	if facts.UpgradeFinished() {
		return gate.CurrentRelease
	}
	return gate.PreviousRelease
}
