package cluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
)

// Device is the name of the tunnel device and of the nftables table.
const Device = bridge.TunnelDevice

// The routes have high metrics, so that a route that the machine already has to the same network takes precedence.
const (
	tunnelMetric      = 1 << 20
	unreachableMetric = tunnelMetric + 1
)

// findDevice returns the tunnel device, or nil if it does not exist.
func findDevice() (netlink.Link, error) {
	link, err := netlink.LinkByName(Device)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find device %s: %w", Device, err)
	}
	return link, nil
}

// bringUp configures the device and sets it up.
func bringUp(link netlink.Link) error {
	if a := link.Attrs(); a.MTU == bridge.TunnelMTU && a.Flags&net.FlagUp != 0 {
		return nil
	}
	// The tunnel carries only IPv4. With IPv6, the kernel would send router solicitations into it.
	err := os.WriteFile("/proc/sys/net/ipv6/conf/"+Device+"/disable_ipv6", []byte("1"), 0)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	if err := errors.Join(err, netlink.LinkSetMTU(link, bridge.TunnelMTU), netlink.LinkSetUp(link)); err != nil {
		return fmt.Errorf("configure device %s: %w", Device, err)
	}
	return nil
}

// unconfigure brings the tunnel device down, so that it accepts no packets. It also removes the device's address, the
// routes and the nftables tables. link is nil if the device does not exist.
func unconfigure(link netlink.Link, m machine) error {
	if link != nil && link.Attrs().Flags&net.FlagUp != 0 {
		if err := netlink.LinkSetDown(link); err != nil {
			return fmt.Errorf("set device %s down: %w", Device, err)
		}
	}
	if link != nil {
		if err := setAddress(link, netip.Addr{}, m); err != nil {
			return err
		}
	}
	return errors.Join(setRoutes(m.routes, nil), removeRoutingRules(), table.Delete(), ipv6Table.Delete())
}

// createDevice creates a persistent TUN device. The device keeps its address and routes even while no process has it
// open.
func createDevice() error {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq(Device)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return err
	}
	// Set an owner. Otherwise any user who can open /dev/net/tun could attach to the device while the tunnel process is
	// down.
	if err := unix.IoctlSetInt(fd, unix.TUNSETOWNER, os.Geteuid()); err != nil {
		return err
	}
	return unix.IoctlSetInt(fd, unix.TUNSETPERSIST, 1)
}

// setAddress makes address the device's only IPv4 address. If address is the zero value, all IPv4 addresses are
// removed.
func setAddress(link netlink.Link, address netip.Addr, m machine) error {
	wanted := netip.PrefixFrom(address, 32)
	var others []netlink.Addr
	found := false
	for _, a := range m.addresses {
		switch {
		case a.LinkIndex != link.Attrs().Index:
		case toPrefix(a.IPNet) == wanted:
			found = true
		default:
			others = append(others, a)
		}
	}
	var err error
	if !found && address.IsValid() {
		err = netlink.AddrReplace(link, &netlink.Addr{IPNet: toIPNet(wanted)})
	}
	for _, a := range others {
		err = errors.Join(err, netlink.AddrDel(link, &a))
	}
	if err != nil {
		return fmt.Errorf("set the address of device %s: %w", Device, err)
	}
	return nil
}

// wantedRoutes returns the routes that spec requires. Each address range gets a route into the tunnel and a fallback
// route of type unreachable. The fallback keeps traffic from taking the default route if the tunnel device is deleted
// or down. The node's own address blocks also get unreachable routes; running containers have more specific routes.
func wantedRoutes(spec Spec, device int, clashes []netip.Prefix) (routes []netlink.Route) {
	add := func(to netip.Prefix, r netlink.Route) {
		// Routes to the machine's local networks must take precedence. A more specific local route does so
		// automatically. If a less specific local route covers the range, the cluster's route has to be omitted.
		covers := func(site netip.Prefix) bool { return site.Bits() <= to.Bits() && site.Overlaps(to) }
		if !slices.ContainsFunc(clashes, covers) {
			r.Dst, r.Protocol = toIPNet(to), bridge.RouteProtocol
			routes = append(routes, r)
		}
	}
	for _, p := range slices.Concat(spec.ranges(), spec.Blocks) {
		add(p, netlink.Route{Type: unix.RTN_UNREACHABLE, Priority: unreachableMetric})
	}
	for _, p := range spec.ranges() {
		add(p, netlink.Route{
			Type: unix.RTN_UNICAST, Priority: tunnelMetric, Scope: netlink.SCOPE_LINK,
			LinkIndex: device, Src: spec.Address.AsSlice(),
		})
	}
	return routes
}

// setRoutes adds and deletes routes so that exactly the wanted routes exist.
func setRoutes(existing, wanted []netlink.Route) error {
	type key struct {
		to     netip.Prefix
		metric int
	}
	stale := make(map[key]netlink.Route, len(existing))
	for _, r := range existing {
		stale[key{toPrefix(r.Dst), r.Priority}] = r
	}
	for _, r := range wanted {
		k := key{toPrefix(r.Dst), r.Priority}
		if old, ok := stale[k]; !ok || old.LinkIndex != r.LinkIndex || !old.Src.Equal(r.Src) {
			if err := netlink.RouteReplace(&r); err != nil {
				return fmt.Errorf("add a route to %s: %w", r.Dst, err)
			}
		}
		delete(stale, k)
	}
	for _, r := range stale {
		r.Flags = 0 // the kernel reports flags, such as linkdown, that it rejects in requests
		if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("remove the route to %s: %w", r.Dst, err)
		}
	}
	return nil
}
