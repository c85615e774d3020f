package config

import (
	"fmt"
	"net/netip"
	"path/filepath"
)

// ClusterNetwork holds the settings for the network that connects the tasks of all nodes.
type ClusterNetwork struct {
	_            struct{} `section:"Cluster network"`
	NetworkMode  string   `key:"cluster_network" default:"auto" help:"whether this node takes part in the cluster network: on, off, or auto (on unless the node listens only on a loopback address or cannot create the tunnel)"`
	NetworkRange string   `key:"cluster_network_range" unset:"parts of 10.192.0.0/10 that no member has a route to" example:"10.64.0.0/12" help:"IPv4 range from which the addresses of tasks and virtual IPs are taken, such as {}; must be the same on all nodes"`
	Site         string   `key:"site" unset:"detected from the subnet and the default gateway" help:"name of this node's site; nodes with the same site must be able to reach each other's machine addresses"`
	NetworkMap   string   `key:"cluster_network_map" enum:"whole partial auto" default:"auto" help:"how much of the network map a worker holds: whole, partial (what its site and tasks use), or auto (partial above 64 nodes)"`

	NoPublishedPorts bool `key:"no_published_ports" help:"do not open the published ports of services on this node"`
	PublishSSHPort   bool `key:"allow_published_ssh_port" help:"allow services to publish port 22 on this node, unless another process such as sshd uses it"`

	PortForwarding string `key:"port_forwarding" enum:"relay kernel auto" default:"auto" help:"how published ports reach this node's instances: relay, kernel (bypasses input firewall rules), or auto (kernel unless a firewall can drop packets)"`
	ContainerIPv6  bool   `key:"container_ipv6" default:"true" help:"give containers IPv6 if the machine has it"`

	DockerUserRules bool `key:"docker_user_rules" default:"true" help:"keep rules in the iptables chain DOCKER-USER, so that Docker's firewall does not drop the packets of tasks"`
}

// The values of cluster_network.
const (
	NetworkAuto = "auto"
	NetworkOn   = "on"
	NetworkOff  = "off"
)

// The values of cluster_network_map, besides NetworkAuto.
const (
	MapWhole   = "whole"
	MapPartial = "partial"
)

// The values of port_forwarding, besides NetworkAuto.
const (
	ForwardByRelay  = "relay"
	ForwardInKernel = "kernel"
)

// Limits on the prefix length of cluster_network_range, and the maximum length of a site name in bytes.
const (
	widestNetworkRange    = 8
	narrowestNetworkRange = 20
	maxSiteName           = 128
)

// ClusterNetworkDir returns the directory for the network map, the tunnel's key and the sockets of muster-net.
func (c Config) ClusterNetworkDir() string { return filepath.Join(c.Dir, "cluster-network") }

// AddressPool returns cluster_network_range. The result is invalid if the setting is unset.
func (n ClusterNetwork) AddressPool() (netip.Prefix, error) {
	if n.NetworkRange == "" {
		return netip.Prefix{}, nil
	}
	pool, err := netip.ParsePrefix(n.NetworkRange)
	var problem string
	switch {
	case err != nil || !pool.Addr().Is4():
		problem = "is not an IPv4 range such as 10.64.0.0/12"
	case pool.Bits() < widestNetworkRange || pool.Bits() > narrowestNetworkRange:
		problem = fmt.Sprintf("must have a prefix length from %d to %d", widestNetworkRange, narrowestNetworkRange)
	case pool != pool.Masked():
		problem = fmt.Sprintf("has host bits set; the range is written %s", pool.Masked())
	case !pool.Addr().IsGlobalUnicast():
		problem = "is a loopback, link-local or multicast range"
	default:
		return pool, nil
	}
	return netip.Prefix{}, fmt.Errorf("%w: cluster_network_range: %q %s", ErrConfig, n.NetworkRange, problem)
}

// checkClusterNetwork validates the cluster network settings. It accepts true and false in place of on and off, because
// YAML 1.1 tools rewrite those words as booleans.
func (n *ClusterNetwork) checkClusterNetwork() error {
	switch n.NetworkMode {
	case NetworkAuto, NetworkOn, NetworkOff:
	case "true":
		n.NetworkMode = NetworkOn
	case "false":
		n.NetworkMode = NetworkOff
	default:
		return fmt.Errorf("%w: cluster_network: %q must be auto, on or off", ErrConfig, n.NetworkMode)
	}
	if n.NetworkMap != NetworkAuto && n.NetworkMap != MapWhole && n.NetworkMap != MapPartial {
		return fmt.Errorf("%w: cluster_network_map: %q must be auto, whole or partial", ErrConfig, n.NetworkMap)
	}
	if n.PortForwarding != NetworkAuto && n.PortForwarding != ForwardByRelay && n.PortForwarding != ForwardInKernel {
		return fmt.Errorf("%w: port_forwarding: %q must be auto, kernel or relay", ErrConfig, n.PortForwarding)
	}
	if len(n.Site) > maxSiteName {
		return fmt.Errorf("%w: site: %q is longer than %d bytes", ErrConfig, n.Site, maxSiteName)
	}
	return errorOf(n.AddressPool())
}
