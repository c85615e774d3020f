package desired

import (
	"cmp"

	"muster/offers/extension/allowlist"
	"muster/offers/tenant"
)

type groupStore struct{ *recordStore[tenant.Settings] }

func (s *session) groupKind() kind {
	schema := stringsExcept("quota", "isolated", "weight", "nested", "project")
	records := &recordStore[tenant.Settings]{
		session: s, path: tenant.Path, schema: schema, idOf: func(g tenant.Settings) string { return g.ID },
	}
	records.check = func(g tenant.Settings) (tenant.Settings, error) {
		if old := records.current[g.ID]; old != nil && old.Nested { // the cluster sets this field, so a file may omit it
			g.Nested = true
		}
		return g.Normalized(), g.Validate()
	}
	return kind{noun: "group", dir: "groups", schema: schema, idField: "id", rooted: true, store: groupStore{records}}
}

// list counts a group's services and jobs as its users, because pruning it would lift their isolation and quota.
func (s groupStore) list() ([]object, error) {
	all, err := s.recordStore.list()
	apps, appsErr := s.listApps()
	jobs, jobsErr := s.listJobs()
	for i, group := range all {
		for _, a := range apps {
			if tenant.Contains(group.id, a.ID) {
				all[i].usedBy = append(all[i].usedBy, "service "+a.ID)
			}
		}
		for _, j := range jobs {
			if tenant.Contains(group.id, tenant.PathOfJob(j.ID)) {
				all[i].usedBy = append(all[i].usedBy, "job "+j.ID)
			}
		}
	}
	return all, cmp.Or(err, appsErr, jobsErr)
}

// plan resets the egress rules and the weight of a group whose file has none, because the API keeps them by default.
func (s groupStore) plan(defs []declaration) ([]change, error) {
	changes, err := s.recordStore.plan(defs)
	for i, c := range changes {
		next, ok := c.request.(tenant.Settings)
		old := s.current[c.ID]
		if !ok || old == nil {
			continue
		}
		if next.Egress == nil && old.LimitsEgress() {
			next.Egress = []string{allowlist.All}
		}
		if next.Weight == nil && old.Weight != nil {
			next.Weight = new(1.0)
		}
		changes[i].request = next
	}
	return changes, err
}
