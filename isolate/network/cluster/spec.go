package cluster

import (
	"fmt"
	"net/netip"
	"slices"
)

// Spec is the desired state of the node's cluster network. All addresses are IPv4, except Forward.Address. The zero
// value means that the node is not in the network.
type Spec struct {
	Address    netip.Addr     // the node's address in the cluster network
	Blocks     []netip.Prefix // address blocks for the node and its containers
	Machine    netip.Addr     // address on which host-network tasks listen; ignored if it is not local
	TaskRanges []netip.Prefix // ranges that contain the address blocks of all nodes
	VIPRanges  []netip.Prefix // ranges from which virtual IPs are allocated; explicit IPs may lie outside

	// Partial means that VIPs is incomplete. A packet to another address in VIPRanges then enters the tunnel, which
	// reports it, instead of being refused.
	Partial bool

	VIPs         []VIP
	Restrictions []Restriction
	Separations  []Separation
	Egress       []Egress
	// TaskPorts lists the host ports of the node's tasks. If the kernel cannot identify the sockets of tasks, other
	// nodes can reach these ports through the tunnel.
	TaskPorts []Port

	Forwards []Forward
	IPv6     bool // give containers IPv6 if the machine has it
}

// Port is a TCP or UDP port.
type Port struct {
	Protocol string // tcp or udp
	Number   uint16
}

// VIP is a virtual IP address. Each new connection to one of its ports goes to a random backend of that port.
type VIP struct {
	Address netip.Addr
	Ports   []VIPPort
	// OtherPorts lists the backends for connections to any port that is not in Ports. Such a connection keeps its
	// destination port.
	OtherPorts []netip.Addr
	// UDPBackends lists the backends whose existing UDP flows are kept. It can include backends that no longer get new
	// flows. Port 0 matches every port. A flow to any other backend is deleted, so that its next packet goes to a
	// current backend.
	UDPBackends []netip.AddrPort
}

// VIPPort is a port of a virtual IP. Connections to a port without backends are rejected.
type VIPPort struct {
	Port
	Backends []netip.AddrPort
}

// Restriction limits which clients may connect to a task.
type Restriction struct {
	Address netip.Addr   // the container's address, or the node's address if the task uses host ports
	Ports   []Port       // the task's host ports; ignored if Address is the container's address
	Sources []netip.Addr // the clients that may connect
	// Container is the ID of the task's outermost container. It is set if Address is the node's. The restriction then
	// also covers that container's own address, and any other port on which it listens on the host network.
	Container string
	// Remote means that the task runs on another machine on the local network, and that Address is that machine's
	// address. That machine sees the same source address for all tasks of this node. Only this node can tell the
	// clients apart, so it enforces the restriction.
	Remote bool

	Exceptions []Exception // must be empty if Remote is set
}

// Exception opens one port at a Restriction's address.
type Exception struct {
	Port
	Source netip.Addr // the zero address stands for every client
}

// ranges returns all address ranges of the cluster network.
func (s Spec) ranges() []netip.Prefix { return slices.Concat(s.TaskRanges, s.VIPRanges) }

// allocatedVIPs returns the addresses of the VIPs that lie in VIPRanges.
func (s Spec) allocatedVIPs() (out []netip.Addr) {
	for _, v := range s.VIPs {
		if containsAddress(s.VIPRanges, v.Address) {
			out = append(out, v.Address)
		}
	}
	return out
}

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

// outermost returns the given networks in sorted order, omitting any network that is contained in another.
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
