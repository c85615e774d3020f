package migrate

import (
	"encoding/json"

	"muster/offers/registry"
)

const (
	upgradeStore   = "upgrade"
	upgradePlanKey = "hidden-plan"
)

// moveUpgradePlan leaves one key for the plan of an upgrade. Releases up to 0.7.0 use a second one, which 0.4.0 could
// read, for a plan without a policy. They prefer that one if both exist.
func moveUpgradePlan(s *registry.State) []*registry.Entry {
	const oldKey = "plan"
	plan := s.Entry(upgradeStore, oldKey)
	if plan == nil {
		return nil
	}
	return []*registry.Entry{put(upgradeStore, upgradePlanKey, plan), remove(upgradeStore, oldKey)}
}

// reopenUpgradePlan allows the rollback of an upgrade to this release again. When a leader of 0.7.0 finishes the upgrade
// to its own release, it marks any plan as finished.
func reopenUpgradePlan(s *registry.State) []*registry.Entry {
	stored := s.Entry(upgradeStore, upgradePlanKey)
	var record struct {
		Plan struct {
			Finished bool
			Tarballs []struct{ Operations int }
		}
	}
	if json.Unmarshal(stored, &record) != nil {
		return nil
	}
	if p := record.Plan; !p.Finished || len(p.Tarballs) == 0 || p.Tarballs[0].Operations <= registry.PreviousKind() {
		return nil
	}
	reopen := editFields(func([]byte) []byte { return []byte("false") }, "finished")
	return []*registry.Entry{put(upgradeStore, upgradePlanKey, editFields(reopen, "plan")(stored))}
}
