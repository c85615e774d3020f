package hostaddr

import (
	"net/netip"

	"github.com/vishvananda/netlink"
)

// tunnelDevice leads to the other nodes of the cluster network. The mesh must not use it, because the tunnel depends on
// the mesh.
const tunnelDevice = "muster0"

// InClusterNetwork reports whether ip is this node's address in the cluster network, or is routed through the tunnel.
// It consults the kernel instead of the cluster's ranges, because a site's own routes win if they overlap with those.
func InClusterNetwork(ip netip.Addr) bool {
	link, err := netlink.LinkByName(tunnelDevice)
	if err != nil {
		return false
	}
	// With FIBMatch, a local address is reported with its own device instead of the loopback device.
	routes, err := netlink.RouteGetWithOptions(ip.Unmap().AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	return err == nil && len(routes) > 0 && routes[0].LinkIndex == link.Attrs().Index
}
