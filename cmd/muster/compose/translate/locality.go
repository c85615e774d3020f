package translate

import (
	"net/netip"

	"muster/node/frameworks/definition"
	"muster/node/netmap"
)

func isSharedLoopback(p definition.Published) bool {
	address, err := netip.ParseAddr(p.Address)
	return err == nil && address.IsLoopback() && p.Nodes == ""
}

// keepClientsLocal stops the clients of global services from reaching another node's data. All definitions must be
// complete.
func (t *translator) keepClientsLocal() {
	for _, s := range t.services {
		if s.HasNodeData {
			s.selectLocality()
		}
	}
	for _, s := range t.services {
		if s.global && s.Kind == Service {
			s.restrictFallbacks()
		}
	}
}

func (s *service) setsLocality() bool {
	_, set := s.extra["locality"] // also if it is null
	return set
}

func (s *service) isLocal() bool {
	return s.Definition["locality"] != nil && s.Definition["locality"] != definition.ClusterLocality
}

// selectLocality applies the default locality to a global service that has data on each node.
func (s *service) selectLocality() {
	if !s.setsLocality() {
		s.Definition["locality"] = string(netmap.NodeLocal)
		if !s.Deployed[s.ID].Local {
			s.warn(s.key, "each node has its own data, so clients reach only the container on their own node; "+
				"to allow others, add `x-muster: {locality: site}` or `{locality: cluster}`")
		}
	}
	// A sidecar's clients use the name and the ports of the service whose network it joins.
	if owner := s.networkOwner; owner != nil && s.isLocal() && !owner.setsLocality() && !owner.isLocal() {
		owner.Definition["locality"], owner.HasNodeData = s.Definition["locality"], true
	}
}

// restrictFallbacks refuses the local clients of a global service while their node's instance is not ready.
func (s *service) restrictFallbacks() {
	switch {
	case s.isLocal():
		if _, set := s.extra["failOpen"]; s.HasNodeData && !set {
			delete(s.Definition, "failOpen")
		}
	case !s.setsLocality():
		entries, _ := s.Definition["publish"].([]any) // those of x-muster come last
		for i, entry := range entries[:min(len(entries), len(s.published))] {
			if fields, ok := entry.(map[string]any); ok && isSharedLoopback(s.published[i]) {
				fields["nodes"] = definition.InstanceNodes
			}
		}
	}
}
