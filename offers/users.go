package offers

import (
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// updateAccess applies the entries of the users and the groups that an operation writes, and reports whether it has any.
func (m *Master) updateAccess(op *registry.Op) bool {
	users, groups := map[string][]byte{}, map[string][]byte{}
	for _, e := range op.UpdatedEntries() {
		switch e.GetStore() {
		case acl.UsersStore:
			users[e.GetKey()] = e.Value
		case tenant.Store:
			groups[e.GetKey()] = e.Value
		}
	}
	if len(users)+len(groups) == 0 {
		return false
	}
	m.applyAccess(users, groups)
	return true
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
