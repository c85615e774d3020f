package allocator

import (
	"pgregory.net/rapid"

	"muster/offers/resource"
)

// quotaState records the quota violations that exist before an allocation run. The run must not make these violations
// worse.
type quotaState struct {
	charged map[string]resource.Quantities
	missing resource.Quantities // headroom that is missing for guarantees
}

func (a *Allocator) quotaBefore() quotaState {
	s := quotaState{charged: map[string]resource.Quantities{}, missing: a.root.quota.owed.Sub(a.headroom)}
	for name, r := range a.roles {
		s.charged[name] = r.quota.charged
	}
	return s
}

// checkQuotas checks that an allocation run did not push a role beyond its limits or use headroom that guarantees
// require.
func (s *simulation) checkQuotas(t *rapid.T, before quotaState) {
	for name, r := range s.a.roles {
		for kind, most := range r.quota.limits.All {
			if now := r.quota.charged.Get(kind); now > max(most, before.charged[name].Get(kind)) {
				t.Fatalf("role %s is charged %s, which exceeds its quota limits %s",
					name, r.quota.charged, r.quota.limits)
			}
		}
	}
	if missing := s.a.root.quota.owed.Sub(s.a.headroom); !before.missing.Contains(missing) {
		t.Fatalf("the shortfall in headroom for quota guarantees grew to %s from %s", missing, before.missing)
	}
}
