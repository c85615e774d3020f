package netmap

import "slices"

// Locality restricts the clients for which a service's name selects a backend. The zero value allows all.
type Locality string

// The restrictions.
const (
	SiteLocal Locality = "site" // clients at the backend's site
	NodeLocal Locality = "node" // clients on the backend's node
)

// ForLocalClients returns a service with only the backends that its name may select on the local node.
func (m *Map) ForLocalClients(s *Service) *Service {
	if !slices.ContainsFunc(s.Backends, m.LocalityExcludes) {
		return s
	}
	local := *s
	local.Backends = slices.DeleteFunc(slices.Clone(s.Backends), m.LocalityExcludes)
	return &local
}

// LocalityExcludes reports whether a backend is only for the clients on other nodes.
func (m *Map) LocalityExcludes(b Backend) bool {
	return b.Locality != "" && b.Node != m.Self && (b.Locality != SiteLocal || !m.SameSite(b.Node))
}
