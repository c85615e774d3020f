package cluster

import (
	"fmt"
	"net/netip"
	"slices"
)

// Spec is the desired state of the node's cluster network. All addresses are IPv4. The zero value means that the node
// is not in the network.
type Spec struct {
	Address    netip.Addr     // the node's own address
	Blocks     []netip.Prefix // the addresses of the node and its containers
	Machine    netip.Addr     // where tasks in the host's network listen; ignored unless the machine has this address
	TaskRanges []netip.Prefix // contain the blocks of all nodes
	VIPRanges  []netip.Prefix // contain the virtual IPs, except literal ones

	VIPs         []VIP
	Restrictions []Restriction
	// TaskPorts lists the host ports of the node's tasks. The tunnel exposes them if the kernel cannot identify the
	// sockets of tasks.
	TaskPorts []Port
}

// Port is a TCP or UDP port.
type Port struct {
	Protocol string // tcp or udp
	Number   uint16
}

// VIP is a virtual IP address. Each new connection goes to a random one of the backends for its port.
type VIP struct {
	Address netip.Addr
	Ports   []VIPPort
	// OtherPorts lists the backends for the ports that are not in Ports. They receive the port unchanged.
	OtherPorts []netip.Addr
	// UDPBackends lists the backends that keep their UDP flows, including those that get no new ones. Port 0 matches
	// every port. Flows to other backends are deleted, so that they move to a current backend.
	UDPBackends []netip.AddrPort
}

// VIPPort is a port of a virtual IP. Connections to a port without backends are rejected.
type VIPPort struct {
	Port
	Backends []netip.AddrPort
}

// Restriction limits the clients of a task.
type Restriction struct {
	Address netip.Addr   // the container's own address, or the node's if the task is reached at host ports
	Ports   []Port       // the host ports; unused for a container's own address
	Sources []netip.Addr // the clients that may connect
	// Container is the ID of the task's outermost container, if the task is reached at host ports. The restriction then
	// also covers the other ports on which that container listens in the host's network.
	Container string
	// Remote means that the task is on another machine at the site, whose address is Address. All of this node's tasks
	// have the same source address there, so only this node can tell them apart.
	Remote bool
}

// ranges returns all address ranges of the cluster network.
func (s Spec) ranges() []netip.Prefix { return slices.Concat(s.TaskRanges, s.VIPRanges) }

// check returns an error if the node's address or one of the networks is unusable.
func (s Spec) check() error {
	for _, p := range slices.Concat(s.Blocks, s.ranges()) {
		if !p.Addr().Is4() || p != p.Masked() || p.Bits() < minPrefixBits {
			return fmt.Errorf("%s is not an IPv4 network with a prefix length of at least %d", p, minPrefixBits)
		}
	}
	if !containsAddress(s.Blocks, s.Address) || !containsAddress(s.TaskRanges, s.Address) {
		return fmt.Errorf("address %s is not in its blocks %v and ranges %v", s.Address, s.Blocks, s.TaskRanges)
	}
	return nil
}

func containsAddress(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// outermost returns the networks that are not inside another one, sorted.
func outermost(networks []netip.Prefix) (out []netip.Prefix) {
	byAddress := func(a, b netip.Prefix) int {
		if c := a.Addr().Compare(b.Addr()); c != 0 {
			return c
		}
		return a.Bits() - b.Bits()
	}
	for _, p := range slices.SortedFunc(slices.Values(networks), byAddress) {
		if len(out) == 0 || !out[len(out)-1].Overlaps(p) {
			out = append(out, p)
		}
	}
	return out
}
