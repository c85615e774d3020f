package migrate

import (
	"encoding/json"
	"slices"

	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// pinOpenTeams keeps the clients of a service whose group has a deployer. Up to 0.7.0, only the settings of a group
// isolated it. It must follow the other pins that write allowAll.
func pinOpenTeams(s *registry.State) jsonEdit {
	tenants := tenant.NewDirectory(tenant.Decode(s.Entries(tenant.Store)), acl.Grants{}.With(s.Entries(acl.UsersStore)))
	return func(value []byte) []byte {
		type published struct{ Nodes string }
		var app struct {
			ID        string
			AllowFrom []string
			AllowAll  bool
			Publish   []published
		}
		if json.Unmarshal(value, &app) != nil || len(app.AllowFrom) > 0 {
			return nil
		}
		isolation := tenants.IsolationOf(app.ID)
		if isolation.Group == isolation.Explicit && !app.AllowAll {
			return nil
		}
		if isolation.Explicit == "" || tenants.Settings[isolation.Explicit].BlocksOutsideClients() {
			return setField(value, "allowAll", true)
		}

		// With the allowance outside-clients, allowAll would open the service beyond its isolated group.
		value = setField(value, "allowAll", false)
		if slices.ContainsFunc(app.Publish, func(p published) bool { return p.Nodes != "instances" }) {
			return value // such a port rules out allowFrom, and stays open without it
		}
		return setField(value, "allowFrom", []string{isolation.Explicit})
	}
}
