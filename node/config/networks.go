package config

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"muster/node/agent/limitation"
	"muster/offers/resource"
)

// Networks holds the settings for container networking.
type Networks struct {
	_             struct{}      `section:"Networks of containers"`
	Subnet        string        `key:"container_subnet" unset:"one that the machine has no route to" example:"172.30.0.0/20" help:"subnet of the container network muster, as {}"`
	CNIConfigs    string        `key:"network_cni_config_dir" kind:"dir" unset:"none" help:"directory of CNI network configurations"`
	CNIPlugins    string        `key:"network_cni_plugins_dir" list:":" unset:"none" help:"directories of CNI plugins, separated by colons"`
	DNS           string        `key:"dns" unset:"127.0.0.153, and 127.0.0.1 unless resolv.conf names it; api if that is another address in 127.0.0.0/8" help:"IP address on which this node serves DNS to its tasks, on port 53; off disables DNS"`
	ContainerDNS  string        `key:"default_container_dns" kind:"json" unset:"those of the machine" example:"{\"mesos\":[{\"network_mode\":\"CNI\",\"dns\":{\"nameservers\":[\"10.0.0.1\"]}}]}" help:"name servers of containers in networks of their own, as Mesos's JSON: {}"`
	EnforcePorts  bool          `key:"enforce_container_ports" help:"end tasks in the host's network that listen on TCP ports which they were not allocated"`
	PortsInterval time.Duration `key:"container_ports_watch_interval" default:"30s" help:"how often what they listen on is looked at"`
	OwnPortsOnly  bool          `key:"check_agent_port_range_only" help:"they may listen on ports that the node does not offer"`
	PortsRange    string        `key:"container_ports_isolated_range" unset:"all ports must be allocated" example:"[0-35000]" help:"they may listen on ports outside of this range, as {}"`
}

// PortRules returns the rules for the ports that tasks in the host network may listen on.
func (n Networks) PortRules() (limitation.PortRules, error) {
	r := limitation.PortRules{Enforce: n.EnforcePorts, Interval: n.PortsInterval, Own: n.OwnPortsOnly}
	if n.PortsRange == "" {
		return r, nil
	}
	if n.OwnPortsOnly {
		return r, fmt.Errorf("%w: check_agent_port_range_only and container_ports_isolated_range: only one of them can be set", ErrConfig)
	}
	set, err := resource.Parse("ports:" + n.PortsRange)
	if err != nil || !strings.HasPrefix(n.PortsRange, "[") {
		return r, fmt.Errorf("%w: container_ports_isolated_range: %q is not as [1-1024]: %v", ErrConfig, n.PortsRange, err)
	}
	r.Range = set.Ranges("ports")
	return r, nil
}

// NetworkDir returns the directory for the state of container networks.
func (c Config) NetworkDir() string { return filepath.Join(c.Dir, "networks") }

// NameServer returns the address for names.Config. It is invalid if DNS is off.
func (c Config) NameServer() (netip.Addr, error) {
	switch c.DNS {
	case "off":
		return netip.Addr{}, nil
	case "":
		if ap, err := netip.ParseAddrPort(c.API); err == nil && ap.Addr().Is4() && ap.Addr().IsLoopback() {
			return ap.Addr(), nil
		}
		return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil
	}
	ip, err := netip.ParseAddr(c.DNS)
	if err != nil || !ip.Is4() || ip.IsUnspecified() {
		return ip, fmt.Errorf("%w: dns: %q is neither an IPv4 address of this machine nor off", ErrConfig, c.DNS)
	}
	return ip, nil
}
