package bridge

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

// Properties of the cluster network that the bridge depends on.
const (
	TunnelDevice = "muster0" // the device that carries traffic to other nodes
	TunnelMTU    = 1280
	// RouteProtocol is the routing protocol number that marks the host routes of the cluster network. Linux does not
	// use this number for anything else.
	RouteProtocol netlink.RouteProtocol = 109
)

// Cluster holds the node's addresses in the cluster network. The zero value means that the node has no such addresses.
type Cluster struct {
	Gateway netip.Addr     // the node's own address
	Blocks  []netip.Prefix // address blocks from which containers get their addresses
	Ranges  []netip.Prefix // address ranges that containers reach through the tunnel

	// Filtered means that the nftables tables named TunnelDevice hold the containers' egress rules. While such a table
	// is missing, the bridge forwards no new connections of its family.
	Filtered bool
}

// lacksFilters reports whether another program has removed the cluster network's table of an address family.
func (b *Bridge) lacksFilters(family nftables.TableFamily) bool {
	return b.cluster.Filtered && !nft.Table{Family: family, Name: TunnelDevice}.HasRules(guardChain)
}

// SetCluster sets the addresses for later calls of LeaseRouted. Existing leases are not affected.
func (b *Bridge) SetCluster(c Cluster) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.Gateway.IsValid() && !b.cluster.Gateway.IsValid() {
		probe := nft.Table{Family: nftables.TableFamilyBridge, Name: b.cfg.Name + "-probe"}
		if err := probe.Supports(linkGuard()); err != nil {
			return fmt.Errorf("containers need nftables for bridges (CONFIG_NF_TABLES_BRIDGE): %w", err)
		}
	}
	b.cluster = c
	return nil
}

// LeaseRouted is like Lease, but allocates an address in the cluster network. It returns ErrNoFreeAddress if the node
// has no block with a free address.
func (b *Bridge) LeaseRouted(id, link string, ports []Port) (Lease, error) {
	return b.LeasePreferred(id, link, ports, netip.Addr{})
}

// LeasePreferred is like LeaseRouted, but allocates the preferred address if it is free and belongs to the node.
func (b *Bridge) LeasePreferred(id, link string, ports []Port, preferred netip.Addr) (Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l, ok := b.leases[id]; ok {
		return l, nil
	}
	return b.leaseRouted(id, Lease{Link: link, Ports: ports}, preferred)
}

// SetReserved sets the addresses that are allocated only on request, or else in the given order if no other is free.
func (b *Bridge) SetReserved(addresses []netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reserved = addresses
}

// Holders returns the ID of the container that holds each leased address.
func (b *Bridge) Holders() map[netip.Addr]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.holders()
}

func (b *Bridge) holders() map[netip.Addr]string {
	ids := make(map[netip.Addr]string, len(b.leases))
	for id, l := range b.leases {
		ids[l.Address.Addr()] = id
	}
	return ids
}

// leaseRouted completes l with addr or another address in the cluster network, and stores it.
func (b *Bridge) leaseRouted(id string, l Lease, addr netip.Addr) (Lease, error) {
	if err := b.checkPortsFree(l.Ports); err != nil {
		return Lease{}, err
	}
	shared, free := b.partitionBlocks()
	if !containsAddress(slices.Concat(shared, free), addr) || b.holders()[addr] != "" {
		var ok bool
		if addr, ok = b.nextAddress(shared, b.lastRouted); !ok {
			return Lease{}, fmt.Errorf("cluster network: %w in the node's blocks %v", ErrNoFreeAddress, b.cluster.Blocks)
		}
		b.lastRouted = addr
	}
	l.Address, l.Gateway = netip.PrefixFrom(addr, 32), b.cluster.Gateway
	b.leases[id] = l
	return l, nil
}

func (b *Bridge) countRouted() (n int) {
	for _, l := range b.leases {
		if l.Routed() {
			n++
		}
	}
	return n
}

// hostRoutes returns the host's routes to a container in the cluster network and to its subnet.
func hostRoutes(l Lease) (routes []*netlink.Route) {
	if l.Routed() {
		routes = append(routes, &netlink.Route{Dst: ipNet(l.Address), Scope: netlink.SCOPE_LINK, Protocol: RouteProtocol})
	}
	if l.Subnet.IsValid() {
		via := l.Address.Addr().AsSlice()
		routes = append(routes, &netlink.Route{Dst: ipNet(l.Subnet), Gw: via, Protocol: RouteProtocol})
	}
	return routes
}

// addHostRoutes adds the routes to a container through the bridge. It also assigns the gateway address to the
// bridge. The tunnel device has the same address, but the container must keep working if the cluster network is turned
// off.
func addHostRoutes(bridge netlink.Link, l Lease) error {
	if err := netlink.AddrReplace(bridge, &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(l.Gateway, 32))}); err != nil {
		return fmt.Errorf("add address %s: %w", l.Gateway, err)
	}
	for _, route := range hostRoutes(l) {
		route.LinkIndex, route.Src = bridge.Attrs().Index, l.Gateway.AsSlice()
		if err := netlink.RouteReplace(route); err != nil {
			return fmt.Errorf("add a route to %s: %w", route.Dst, err)
		}
	}
	return nil
}

// deleteHostRoutes removes the host's routes to a container, if there are any.
func deleteHostRoutes(l Lease) error {
	for _, route := range hostRoutes(l) {
		if err := netlink.RouteDel(route); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("remove the route to %s: %w", route.Dst, err)
		}
	}
	return nil
}

// addClusterRoutes adds the routes to the gateway and to the cluster network inside a container's namespace. If the
// cluster adds an address range later, the container has no specific route for it and relies on path MTU discovery.
func addClusterRoutes(device netlink.Link, gateway netip.Addr, ranges []netip.Prefix) error {
	// Ignore ICMP redirects. While the nftables rules are missing, the host would redirect containers to talk to each
	// other directly. The restored rules would then block that traffic.
	for _, name := range []string{"all", device.Attrs().Name} {
		if err := sysctl("net/ipv4/conf/"+name+"/accept_redirects", "0"); err != nil {
			return err
		}
	}
	index, mtu := device.Attrs().Index, min(TunnelMTU, device.Attrs().MTU)
	routes := []*netlink.Route{{LinkIndex: index, Dst: ipNet(netip.PrefixFrom(gateway, 32)), Scope: netlink.SCOPE_LINK}}
	for _, r := range ranges {
		routes = append(routes, &netlink.Route{LinkIndex: index, Dst: ipNet(r), Gw: gateway.AsSlice(), MTU: mtu})
	}
	for _, r := range routes {
		if err := netlink.RouteReplace(r); err != nil {
			return fmt.Errorf("add a route to %s: %w", r.Dst, err)
		}
	}
	return nil
}
