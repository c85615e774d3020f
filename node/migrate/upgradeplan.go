package migrate

import "muster/offers/registry"

// moveUpgradePlan leaves one key for the plan of an upgrade. Releases up to 0.7.0 use a second one, which 0.4.0 could
// read, for a plan without a policy. They prefer that one if both exist.
func moveUpgradePlan(s *registry.State) []*registry.Entry {
	const store = "upgrade"
	const oldKey, key = "plan", "hidden-plan"
	plan := s.Entry(store, oldKey)
	if plan == nil {
		return nil
	}
	return []*registry.Entry{put(store, key, plan), remove(store, oldKey)}
}
