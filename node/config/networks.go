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
	_             struct{}      `section:"Container networks"`
	Subnet        string        `key:"container_subnet" unset:"a subnet that the machine has no route to" example:"172.30.0.0/20" help:"subnet of the built-in container network named muster, such as {}"`
	CNIConfigs    string        `key:"network_cni_config_dir" kind:"dir" unset:"none" help:"directory of CNI network configurations"`
	CNIPlugins    string        `key:"network_cni_plugins_dir" list:":" unset:"none" help:"directories of CNI plugins, separated by colons"`
	DNS           string        `key:"dns" unset:"127.0.0.153, and 127.0.0.1 unless resolv.conf names it; api if that is another address in 127.0.0.0/8" help:"IP address on which this node serves DNS, on port 53; a loopback address replaces the default, another is added to it; off disables DNS"`
	ContainerDNS  string        `key:"default_container_dns" kind:"json" unset:"the host's DNS servers" example:"{\"mesos\":[{\"network_mode\":\"CNI\",\"dns\":{\"nameservers\":[\"10.0.0.1\"]}}]}" help:"DNS servers for containers with their own network namespace, as Mesos JSON: {}"`
	EnforcePorts  bool          `key:"enforce_container_ports" help:"kill tasks on the host network that listen on TCP ports not allocated to them"`
	PortsInterval time.Duration `key:"container_ports_watch_interval" default:"30s" help:"how often the listening ports of tasks are checked"`
	OwnPortsOnly  bool          `key:"check_agent_port_range_only" help:"with enforce_container_ports, check only the ports that this node offers"`
	PortsRange    string        `key:"container_ports_isolated_range" unset:"all ports must be allocated" example:"[0-35000]" help:"with enforce_container_ports, check only the ports in this range, such as {}"`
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
		return r, fmt.Errorf("%w: container_ports_isolated_range: %q is not a port range such as [1-1024]: %v", ErrConfig, n.PortsRange, err)
	}
	r.Range = set.Ranges("ports")
	return r, nil
}

// NetworkDir returns the directory for the state of container networks.
func (c Config) NetworkDir() string { return filepath.Join(c.Dir, "networks") }

// DefaultNameServer returns the listen address of the node's DNS server without the setting dns.
func (c Config) DefaultNameServer() netip.Addr {
	if ap, err := netip.ParseAddrPort(c.API); err == nil && ap.Addr().Is4() && ap.Addr().IsLoopback() {
		return ap.Addr()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// NameServer returns the address of the setting dns or its default, or an invalid address if DNS is off.
func (c Config) NameServer() (netip.Addr, error) {
	switch c.DNS {
	case "off":
		return netip.Addr{}, nil
	case "":
		return c.DefaultNameServer(), nil
	}
	ip, err := netip.ParseAddr(c.DNS)
	if err != nil || !ip.Is4() || ip.IsUnspecified() {
		return ip, fmt.Errorf("%w: dns: %q must be an IPv4 address of this machine, or off", ErrConfig, c.DNS)
	}
	return ip, nil
}

// AgentSocket returns the path of the unix socket at which executors in container networks reach the agent. Its
// directory is mounted in their containers, and must hold nothing else.
func (c Config) AgentSocket() string { return filepath.Join(c.Dir, "agent-socket", "api.sock") }
