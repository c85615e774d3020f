package bridge

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// MaxSubnets is the number of containers on a node that can have a routed subnet. It limits the node's share of the
// cluster's address ranges, because a node never returns a block.
const MaxSubnets = 8

const (
	addressesPerBlock = 253
	spareAddresses    = 64 // the node requests another block when fewer addresses than this are free
)

// LeaseWithSubnet is like LeaseRouted, but also allocates a whole block as the container's routed subnet. If no block
// is free, it returns ErrNoFreeAddress, and BlocksNeeded counts the container until it gets a lease or is released.
func (b *Bridge) LeaseWithSubnet(id, link string, ports []Port) (Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l, ok := b.leases[id]; ok {
		return l, nil
	}
	if !b.awaitingSubnet[id] && b.countSubnets() >= MaxSubnets {
		return Lease{}, fmt.Errorf("this node has reached its limit of %d containers with a subnet", MaxSubnets)
	}
	b.awaitingSubnet[id] = true
	_, free := b.partitionBlocks()
	if len(free) == 0 {
		return Lease{}, fmt.Errorf("%w: the leader has not assigned this node another address block", ErrNoFreeAddress)
	}
	l, err := b.leaseRouted(id, Lease{Link: link, Ports: ports, Subnet: free[0]}, netip.Addr{})
	if err == nil {
		delete(b.awaitingSubnet, id)
	}
	return l, err
}

// BlocksNeeded returns the number of address blocks that the node should have in total.
func (b *Bridge) BlocksNeeded() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	shared, _ := b.partitionBlocks()
	return max(len(shared), b.sharedBlocksNeeded()) + b.countSubnets()
}

func (b *Bridge) sharedBlocksNeeded() int {
	return (b.countRouted() + spareAddresses + addressesPerBlock - 1) / addressesPerBlock
}

func (b *Bridge) countSubnets() int { return len(b.leasesWithSubnet()) + len(b.awaitingSubnet) }

// partitionBlocks returns the blocks from which containers get single addresses, and the blocks that are free to become
// subnets. Single addresses stay in as few blocks as possible, so that the block of a released subnet can be reused.
func (b *Bridge) partitionBlocks() (shared, free []netip.Prefix) {
	addresses, subnets := []netip.Addr{b.cluster.Gateway}, map[netip.Prefix]bool{}
	for _, l := range b.leases {
		addresses, subnets[l.Subnet] = append(addresses, l.Address.Addr()), true
	}
	for _, block := range b.cluster.Blocks {
		switch {
		case subnets[block]:
		case slices.ContainsFunc(addresses, block.Contains):
			shared = append(shared, block)
		default:
			free = append(free, block)
		}
	}
	missing := min(max(b.sharedBlocksNeeded()-len(shared), 0), len(free))
	return append(shared, free[:missing]...), free[missing:]
}

func (b *Bridge) leasesWithSubnet() (out []Lease) {
	for _, l := range b.leases {
		if l.Subnet.IsValid() {
			out = append(out, l)
		}
	}
	return out
}

// prepareSubnet configures a container's namespace, in which it runs, as the router of a subnet.
func prepareSubnet(device string, subnet netip.Prefix) error {
	// Send ARP requests only from the container's own address, because the bridge drops all others.
	if err := sysctl("net/ipv4/conf/"+device+"/arp_announce", "2"); err != nil {
		return err
	}
	if err := sysctl("net/ipv4/ip_forward", "1"); err != nil {
		return err
	}
	// Reject packets for unused addresses of the subnet, instead of sending them back to the host.
	const metric = 1 << 20 // the container's own routes take precedence
	route := &netlink.Route{Dst: ipNet(subnet), Type: unix.RTN_UNREACHABLE, Priority: metric}
	if err := netlink.RouteReplace(route); err != nil {
		return fmt.Errorf("add a route to %s: %w", subnet, err)
	}
	return nil
}
