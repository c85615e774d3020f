package network

import (
	"muster/node/netmap"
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
