package offers

import (
	"slices"

	"muster/offers/cluster"
	"muster/offers/resource"
)

// revive handles a REVIVE call. As with SUPPRESS, the whole call is ignored if it names a role that the framework does
// not have.
func (m *Master) revive(f *cluster.Framework, roles []string) {
	if !f.HasRoles(roles) {
		return
	}
	f.Suppressed = resource.RolesWithout(f.Suppressed, f.RolesOrAll(roles))
	m.MarkResponsive(f)
	f.RequestedOffersAt = m.Now
	m.Allocator.Revive(m.Now, f.ID, f.RolesOrAll(roles))
	m.reapplyRequests(f)
	m.InverseOffers.ClearFilters(f)
}

func (m *Master) suppress(f *cluster.Framework, roles []string) {
	if !f.HasRoles(roles) {
		return
	}
	all := f.RolesOrAll(roles)
	f.Suppressed = slices.Compact(slices.Sorted(slices.Values(append(resource.RolesWithout(f.Suppressed, all), all...))))
	m.Allocator.Suppress(f.ID, all)
	if len(resource.RolesWithout(f.Roles, f.Suppressed)) == 0 {
		f.Requests = nil
	}
}
