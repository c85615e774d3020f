package certapi

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/registry"
)

// WithoutExposedHosts filters the names that a member of a secured cluster requests for its API certificate. The same CA
// signs the hosts that services expose, so only a member that may serve the ingress can have those.
//
// A member keeps its own name, and under a wildcard also a host whose first label is that name.
func WithoutExposedHosts(s *registry.State, peer string, names []string) []string {
	m := s.Member(peer)
	if registry.MayVote(m.GetRole()) || m.GetAssignment().GetLabels()[TrustedLabel] == "true" {
		return names
	}
	entries, own := s.EntriesWithPrefix(services.Store, services.DefinitionKeyPrefix), strings.ToLower(m.GetName())
	maps.DeleteFunc(entries, func(_ string, value []byte) bool { return !bytes.Contains(value, []byte(`"expose":[`)) })
	kubernetes := slices.Collect(maps.Values(s.Entries(exposed.Store)))
	inUse := func(host string) bool {
		field := []byte(`"host":"` + host + `"`)
		return isExposed(entries, host) || slices.ContainsFunc(kubernetes, func(v []byte) bool { return bytes.Contains(v, field) })
	}
	return slices.DeleteFunc(names, func(name string) bool {
		name = strings.ToLower(name)
		label, parent, _ := strings.Cut(name, ".")
		return name != own && (inUse(name) || label != own && inUse("*."+parent))
	})
}

// isExposed decodes only the entries that mention host, because all nodes may request certificates together.
func isExposed(entries map[string][]byte, host string) bool {
	field := []byte(`"host":"` + host + `"`)
	for key, value := range entries {
		if !bytes.Contains(value, field) {
			continue
		}
		d, _ := services.NetworkDefinitionOf(key, value) // other entries have no routes
		if slices.ContainsFunc(d.Routes, func(r route.Route) bool { return r.Host == host }) {
			return true
		}
	}
	return false
}
