package translate

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/netmap"
	"muster/offers/extension/composelabel"
)

// networkName returns the name that Docker gives a network. Projects with the same parent group share the networks that
// have the same name.
func (t *translator) networkName(key string) string {
	return QualifiedName(t.Parent, cmp.Or(t.Project.Networks[key].Name, t.Project.Name+"_"+key))
}

// isInternal reports whether a network is internal. As in Docker, another project decides that for an external one.
func (t *translator) isInternal(key string) bool {
	n := t.Project.Networks[key]
	return n.Internal || (bool(n.External) && t.InternalNetworks[t.networkName(key)])
}

// defaultBridge is the key of the network that stands for Docker's default bridge. Each project has its own, because
// projects would share their names through a common one.
const defaultBridge = "docker0"

func usesDefaultBridge(c types.ServiceConfig) bool {
	return c.NetworkMode == "bridge" || c.NetworkMode == "default"
}

// joinDefaultBridge applies network_mode bridge, which separates a service from those in the project's networks.
func (s *service) joinDefaultBridge() {
	for _, other := range s.services {
		if slices.Contains(other.networks, defaultBridge) {
			s.warnAt("network_mode", "%s and %s resolve each other's names: in Docker, that needs links", s.Name, other.Name)
			break
		}
	}
	s.networks = []string{defaultBridge}
	s.hasDefaultBridge = true
}

// definesNetworks reports whether the project has more than a plain default network.
func (t *translator) definesNetworks() bool {
	for key, n := range t.Project.Networks {
		if t.isInternal(key) || len(n.Ipam.Config) > 0 || t.networkName(key) != t.out.Name+"_default" {
			return true
		}
	}
	return t.hasDefaultBridge
}

// joinNetworks labels the service with its networks.
func (s *service) joinNetworks() {
	if len(s.networks) == 0 || !s.definesNetworks() {
		return
	}
	internal := true
	for _, key := range s.networks {
		name := s.networkName(key)
		if strings.Contains(name, ",") {
			s.fail("networks."+key+".name", "%q must not contain a comma", name)
		}
		s.addToLabel(composelabel.Networks, name)
		s.takeFixedAddress(key)
		internal = internal && s.isInternal(key)
	}
	if length := len(s.labels[composelabel.Networks]); length > netmap.MaxLabelLength {
		s.failAt("networks", "the names have %d characters together: use at most %d", length, netmap.MaxLabelLength)
	}
	if len(s.networks) > netmap.MaxNetworks {
		s.failAt("networks", "got %d networks: use at most %d", len(s.networks), netmap.MaxNetworks)
	}
	if !internal {
		return
	}
	s.labels[composelabel.Internal] = "true"
	s.internal = true
}

// takeFixedAddress applies the service's ipv4_address in a network.
func (s *service) takeFixedAddress(network string) {
	n, key := s.config.Networks[network], "networks."+network+".ipv4_address"
	if n == nil || n.Ipv4Address == "" || s.Kind != Service {
		return
	}
	text := take(&n.Ipv4Address)
	if address, err := netip.ParseAddr(text); err != nil || !address.Is4() {
		s.failAt(key, "%q is not an IPv4 address", text)
		return
	}
	s.addToLabel(composelabel.Addresses, s.networkName(network)+"="+text)
	s.warnAt(key, "the project's containers can connect to %s, but the container's interface has another address: "+
		"access rules that list this one will not match", text)
}

// disconnect applies network_mode none.
func (s *service) disconnect() {
	if s.labels[composelabel.Networks] = netmap.NoNetwork; len(take(&s.config.Ports)) > 0 {
		s.noteAt("ports", "has no effect with network_mode none, as in Docker")
	}
}

// takeNameServers applies the key dns. The node's name server forwards to these servers, so that the names of services
// still resolve. A container that needs no such names, or is in the host network, queries them directly.
func (s *service) takeNameServers() {
	servers := take(&s.config.DNS)
	direct := s.labels[composelabel.Networks] == ""
	if deployed, exists := s.Deployed[s.ID]; exists { // switching would restart the service
		direct = deployed.Labels[composelabel.DNS] == ""
	}
	switch {
	case len(servers) == 0:
	case s.hostNetwork(), len(s.services) == 1 && direct:
		s.parameter("dns", servers...)
	default:
		for _, server := range servers {
			if _, err := netip.ParseAddr(server); err != nil {
				s.failAt("dns", "%q is not an IP address", server)
			} else {
				s.addToLabel(composelabel.DNS, server)
			}
		}
	}
}

// checkDriverOptions rejects the options with which Docker would make a network's containers less reachable.
func (t *translator) checkDriverOptions(name string, n *types.NetworkConfig) {
	if !slices.ContainsFunc(t.services, func(s *service) bool { return slices.Contains(s.networks, name) }) {
		return
	}
	for _, option := range sortedKeys(n.DriverOpts) {
		value, remedy := n.DriverOpts[option], ""
		enabled, _ := strconv.ParseBool(value) // an invalid value is not taken for permission
		switch strings.TrimPrefix(option, "com.docker.network.bridge.") {
		case "enable_icc", "icc":
			if !enabled {
				remedy = "put the services into separate networks"
			}
		case "enable_ip_masquerade":
			if !enabled {
				remedy = "use `internal: true`"
			}
		case "host_binding_ipv4":
			if value != "0.0.0.0" && value != "::" {
				remedy = "write the address into each entry of ports"
			}
		case "gateway_mode_ipv4", "gateway_mode_ipv6", "inhibit_ipv4":
			if value != "nat" && value != "nat-unprotected" && value != "false" {
				remedy = "remove it, and publish only the ports that other machines may reach"
			}
		}
		if remedy != "" {
			t.fail("networks."+name+".driver_opts", "%s=%s is not supported: %s", option, value, remedy)
		}
	}
}
