package offers

import (
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// updateAccess applies the entries of the users, the groups and the pushed images that an operation writes, and reports
// whether it has any.
func (m *Master) updateAccess(op *registry.Op) bool {
	users, groups, images := map[string][]byte{}, map[string][]byte{}, map[string][]byte{}
	for _, e := range op.UpdatedEntries() {
		switch e.GetStore() {
		case acl.UsersStore:
			users[e.GetKey()] = e.Value
		case tenant.Store:
			groups[e.GetKey()] = e.Value
		case tenant.ImageStore:
			images[e.GetKey()] = e.Value
		}
	}

	if len(images) > 0 {
		m.pushed = m.pushed.With(images)
	}
	if len(users)+len(groups) > 0 {
		m.applyAccess(users, groups)
	}
	return len(users)+len(groups)+len(images) > 0
}

// applyAccess applies entries of acl.UsersStore and tenant.Store. A nil value deletes an entry.
func (m *Master) applyAccess(users, groups map[string][]byte) {
	if len(users) > 0 {
		m.grants = m.grants.With(users)
		m.Config.ACLs = m.Config.ACLs.WithUsers(m.grants)
	}
	m.setTenants(tenant.NewDirectory(m.Tenants.Settings.With(groups), m.grants))
	m.updateBudgets()
}
