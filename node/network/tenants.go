package network

import (
	"fmt"
	"strings"

	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/tenant"
)

// Tenants returns the tenants with their allowances and pools, as this node last received them. It needs no leader.
func (f *Feature) Tenants() tenant.Directory {
	return tenant.NewDirectory(groupSettings(f.Map()), f.cfg.Users.Table().Grants)
}

func groupSettings(m *netmap.Map) tenant.Groups {
	all := tenant.Groups{}
	for id, g := range m.Groups {
		s := tenant.Settings{ID: id, Pools: g.Pools}
		if g.Isolated {
			s.Isolated = new(true)
		}
		for _, a := range g.Allow {
			s.Allow = append(s.Allow, tenant.Allowance(a))
		}
		all[id] = s
	}
	return all
}

// describeClients returns marathon.Addresses.Clients for a service of the network map.
func describeClients(s diagnose.Service) string {
	allowed := strings.Join(s.AllowFrom, " ")
	if s.Compose != nil && s.Compose.MembersOnly {
		return fmt.Sprintf("%s (only the members of %s)", allowed, strings.Join(s.Compose.Networks, ", "))
	}
	return allowed
}
