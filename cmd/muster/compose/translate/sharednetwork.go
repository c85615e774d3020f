package translate

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
)

// resolveSharedNetworks finds the service behind each `network_mode: service:NAME`. It returns the pairs of services
// that must be pinned to one node.
func (t *translator) resolveSharedNetworks() (pairs [][]*service) {
	for _, s := range t.services { // an owner is a dependency, so it comes first
		name, joins := strings.CutPrefix(s.config.NetworkMode, types.ServicePrefix)
		if !joins {
			continue
		}
		take(&s.config.NetworkMode)
		owner := t.byName[name]
		if owner != nil && owner.networkOwner != nil {
			owner = owner.networkOwner
		}
		switch {
		case owner == nil || owner.Kind != Service:
			s.failAt("network_mode", "%s must be a long-running service in an active profile", name)
		case s.global != owner.global:
			s.failAt("network_mode", "either both %s and %s must be global, or neither", s.Name, owner.Name)
		default:
			s.networkOwner, s.SharesNetwork, owner.SharesNetwork = owner, true, true
			if !s.global {
				pairs = append(pairs, []*service{owner, s})
			}
		}
	}
	for _, other := range t.Project.DisabledServices { // activating a profile must not restart the owner
		name, joins := strings.CutPrefix(other.NetworkMode, types.ServicePrefix)
		if owner := t.byName[name]; joins && owner != nil {
			if owner.SharesNetwork = true; !owner.global {
				pairs = append(pairs, []*service{owner})
			}
		}
	}
	return pairs
}

// takeOwnOrSharedNetwork selects the service's network.
func (s *service) takeOwnOrSharedNetwork() {
	switch owner := s.networkOwner; {
	case owner == nil:
		s.takeNetwork()
		if s.addDefaultHostname(); s.SharesNetwork && !s.hostNetwork() {
			s.setContainerLabel(composelabel.NetworkShared, "true")
		}
	case owner.hostNetwork():
		s.config.NetworkMode = "host"
		s.takeNetwork()
	default:
		s.joinNetworkOf(owner)
	}
}

func (s *service) joinNetworkOf(owner *service) {
	c := s.config
	conflicts := map[string]bool{
		"ports": len(take(&c.Ports)) > 0, "expose": len(take(&c.Expose)) > 0, "hostname": take(&c.Hostname) != "",
		"dns": len(take(&c.DNS)) > 0, "dns_search": len(take(&c.DNSSearch)) > 0, "dns_opt": len(take(&c.DNSOpts)) > 0,
		"extra_hosts": len(take(&c.ExtraHosts)) > 0,
	}
	for _, field := range []string{"allowAll", "allowFrom", "expose", "networks", "publish"} {
		conflicts[join(extensionKey, field)] = s.extra[field] != nil
	}
	for _, key := range sortedKeys(conflicts) {
		if conflicts[key] {
			s.failAt(key, "conflicts with network_mode: set it in the service %s", owner.Name)
		}
	}
	s.fields["networks"] = []definition.Network{{Mode: definition.ContainerNetwork, Name: bridgeNetwork}}
	s.setContainerLabel(composelabel.NetworkOf, owner.segment())
	if at := slices.IndexFunc(s.Needs, func(need Dependency) bool { return need.Unit == owner.Unit }); at >= 0 {
		s.Needs[at].Restart = true
	}
	if s.global {
		s.followPlacementOf(owner)
	}
}

// followPlacementOf keeps a global service off the nodes on which owner does not run.
func (s *service) followPlacementOf(owner *service) {
	s.Constraints = append(s.Constraints, owner.Constraints...)
	if len(owner.Pools) > 0 && s.extra["pools"] == nil {
		s.fields["pools"] = owner.Pools
	}
}

// setContainerLabel sets a label whose change replaces the containers.
func (s *service) setContainerLabel(key, value string) {
	s.labels[key] = value
	s.parameter("label", key+"="+value)
}
