package hostaddr

import (
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
)

// tunnelDevice is the name of the cluster network's tunnel device. The mesh must not send traffic through this device,
// because the tunnel depends on the mesh.
const tunnelDevice = "muster0"

// isClusterAddress reports whether a is this node's address in the cluster network. The container bridge has it too.
func isClusterAddress(link netlink.Link, a netlink.Addr) bool {
	ones, bits := a.Mask.Size()
	name := link.Attrs().Name
	return name == tunnelDevice || strings.HasPrefix(name, "muster-") && ones == bits
}

// InClusterNetwork reports whether ip is this node's address in the cluster network, or is routed through the tunnel.
// It asks the kernel for the route instead of checking the cluster's address ranges, because an overlapping local
// network takes precedence.
func InClusterNetwork(ip netip.Addr) bool {
	link, err := netlink.LinkByName(tunnelDevice)
	if err != nil {
		return false
	}
	// With FIBMatch, a local address is reported with its own device instead of the loopback device.
	routes, err := netlink.RouteGetWithOptions(ip.Unmap().AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	return err == nil && len(routes) > 0 && routes[0].LinkIndex == link.Attrs().Index
}
