package bridge

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

// Properties of the cluster network that the bridge depends on.
const (
	TunnelDevice = "muster0" // the device that leads to other nodes
	TunnelMTU    = 1280
	// RouteProtocol marks the host routes that muster adds for the cluster network. Linux does not assign this value.
	RouteProtocol netlink.RouteProtocol = 109
)

// Cluster holds the node's addresses in the cluster network. The zero value means that it has none.
type Cluster struct {
	Gateway netip.Addr     // the node's own address
	Blocks  []netip.Prefix // containers' addresses are taken from these
	Ranges  []netip.Prefix // the addresses that containers reach through the tunnel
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

// LeaseRouted is like Lease, but allocates an address in the cluster network. It returns ErrFull if the node has no
// block with a free address.
func (b *Bridge) LeaseRouted(id, link string, ports []Port) (Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l, ok := b.leases[id]; ok {
		return l, nil
	}
	if err := b.checkPortsFree(ports); err != nil {
		return Lease{}, err
	}
	addr, ok := b.nextAddress(b.cluster.Blocks, b.lastRouted)
	if !ok {
		return Lease{}, fmt.Errorf("cluster network: %w in the node's blocks %v", ErrFull, b.cluster.Blocks)
	}
	l := Lease{Address: netip.PrefixFrom(addr, 32), Gateway: b.cluster.Gateway, Link: link, Ports: ports}
	b.leases[id], b.lastRouted = l, addr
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

// hostRoute returns the host's route to a routed container.
func hostRoute(l Lease) *netlink.Route {
	return &netlink.Route{Dst: ipNet(l.Address), Scope: netlink.SCOPE_LINK, Protocol: RouteProtocol}
}

// addHostRoute routes a container's address to the bridge. The bridge gets the gateway address too, although the tunnel
// device has it, so that the container keeps working if the cluster network is turned off.
func addHostRoute(bridge netlink.Link, l Lease) error {
	if err := netlink.AddrReplace(bridge, &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(l.Gateway, 32))}); err != nil {
		return fmt.Errorf("add address %s: %w", l.Gateway, err)
	}
	route := hostRoute(l)
	route.LinkIndex, route.Src = bridge.Attrs().Index, l.Gateway.AsSlice()
	if err := netlink.RouteReplace(route); err != nil {
		return fmt.Errorf("add a route to %s: %w", l.Address, err)
	}
	return nil
}

// deleteHostRoute removes the host's route to a container, if there is one.
func deleteHostRoute(l Lease) error {
	if !l.Routed() {
		return nil
	}
	if err := netlink.RouteDel(hostRoute(l)); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("remove the route to %s: %w", l.Address, err)
	}
	return nil
}

// addClusterRoutes adds a routed container's routes to its gateway and to the cluster. It runs in the container's
// namespace. For ranges that the cluster adds later, the container relies on path MTU discovery.
func addClusterRoutes(device netlink.Link, gateway netip.Addr, ranges []netip.Prefix) error {
	// While the rules are flushed, the host redirects to the direct path between containers, which they later block.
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
