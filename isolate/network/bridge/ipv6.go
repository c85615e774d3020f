package bridge

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
	"muster/isolate/reconcile"
)

// IPv6Prefix is the private network of the containers. All nodes use the same one, because it never leaves a machine.
var IPv6Prefix = netip.MustParsePrefix("fd6d:7573:7465::/96")

// ipv6Gateway is only a name for the bridge's MAC address. Both ends have permanent neighbor entries, so the bridge needs
// no IPv6 address, and admits no neighbor discovery.
var ipv6Gateway = netip.MustParseAddr("fe80::1")

// IPv6Address returns the IPv6 address of the container that has the given address in the cluster network.
func IPv6Address(ipv4 netip.Addr) netip.Addr {
	address := IPv6Prefix.Addr().As16()
	copy(address[12:], ipv4.AsSlice())
	return netip.AddrFrom16(address)
}

// HasIPv6 reports whether the containers in the cluster network have IPv6.
func (b *Bridge) HasIPv6() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ipv6
}

// SetIPv6 gives IPv6 to the running and future containers in the cluster network, or takes it from them.
func (b *Bridge) SetIPv6(on bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case on == b.ipv6:
	case on:
		b.ipv6 = true
		return b.checkIPv6(repairNow)
	default:
		if err := b.removeIPv6(); err != nil {
			return err
		}
		b.ipv6 = false
	}
	return nil
}

// CheckIPv6 checks everything that SetIPv6 sets up on the host.
func (b *Bridge) CheckIPv6(fix reconcile.Fix) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.checkIPv6(fix)
}

func (b *Bridge) checkIPv6(fix reconcile.Fix) error {
	if !b.ipv6 || len(b.attached) == 0 && !b.rulesWritten {
		return nil
	}
	if err := b.checkIPv6Rules(fix); err != nil { // the filters come first
		return err
	}
	return b.withDevice(func(bridge netlink.Link, fix reconcile.Fix) error {
		if err := b.checkIPv6Sysctls(fix); err != nil {
			return err
		}
		return errors.Join(checkIPv6Route(bridge, fix), b.checkNeighbors(bridge, fix))
	})(fix)
}

func (b *Bridge) checkIPv6Sysctls(fix reconcile.Fix) error {
	const noLinkLocalAddress = "1"
	for _, s := range [][2]string{{"accept_ra", "0"}, {"addr_gen_mode", noLinkLocalAddress}, {"disable_ipv6", "0"}} {
		key := ipv6Key(b.cfg.Name, s[0])
		value, err := readSysctl(key)
		if err == nil && value != s[1] {
			drift := fmt.Sprintf("sysctl net.ipv6.conf.%s.%s is %s", b.cfg.Name, s[0], value)
			err = fix(drift, func() error { return sysctl(key, s[1]) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkIPv6Route(bridge netlink.Link, fix reconcile.Fix) error {
	want := &netlink.Route{LinkIndex: bridge.Attrs().Index, Dst: ipNet(IPv6Prefix), Protocol: RouteProtocol}
	routes, err := retryDump(func() ([]netlink.Route, error) { return netlink.RouteList(bridge, netlink.FAMILY_V6) })
	if err != nil || slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Dst.String() == want.Dst.String() }) {
		return err
	}
	return fix("the route to "+IPv6Prefix.String()+" is missing", func() error { return netlink.RouteReplace(want) })
}

// neighbor returns the host's entry for a container. It is added last, so it shows that the container is configured.
func (l Lease) neighbor(bridge netlink.Link) *netlink.Neigh {
	return &netlink.Neigh{
		LinkIndex: bridge.Attrs().Index, State: netlink.NUD_PERMANENT,
		IP: IPv6Address(l.Address.Addr()).AsSlice(), HardwareAddr: l.mac(),
	}
}

func (b *Bridge) checkNeighbors(bridge netlink.Link, fix reconcile.Fix) error {
	entries, err := retryDump(func() ([]netlink.Neigh, error) {
		return netlink.NeighList(bridge.Attrs().Index, netlink.FAMILY_V6)
	})
	if err != nil {
		return fmt.Errorf("list neighbors: %w", err)
	}
	permanent := map[string]bool{}
	for _, e := range entries {
		permanent[e.IP.String()] = e.State == netlink.NUD_PERMANENT
	}
	for id, at := range b.attached {
		l := b.leases[id]
		if want := l.neighbor(bridge); l.Routed() && !permanent[want.IP.String()] {
			err = errors.Join(err, fix("container "+id+" lacks IPv6", func() error {
				if err := at.change(func(device netlink.Link) error { return b.addIPv6(device, l) }); err != nil {
					return err
				}
				return netlink.NeighSet(want)
			}))
		}
	}
	return err
}

// change calls a function with the container's device, in its namespace.
func (at attachment) change(do func(netlink.Link) error) error {
	return netns.Do(at.namespace, func() error {
		device, err := netlink.LinkByName(at.device)
		if err != nil {
			return err
		}
		return do(device)
	})
}

func containerIPv6(device netlink.Link, l Lease) (*netlink.Addr, *netlink.Route) {
	address := netip.PrefixFrom(IPv6Address(l.Address.Addr()), 128)
	return &netlink.Addr{IPNet: ipNet(address), Flags: unix.IFA_F_NODAD},
		&netlink.Route{LinkIndex: device.Attrs().Index, Gw: ipv6Gateway.AsSlice()}
}

// addIPv6 configures a container's device. It runs in the container's namespace.
func (b *Bridge) addIPv6(device netlink.Link, l Lease) error {
	address, route := containerIPv6(device, l)
	if err := netlink.AddrReplace(device, address); errors.Is(err, unix.EACCES) {
		return nil // the container has turned IPv6 off
	} else if err != nil {
		return fmt.Errorf("address %s: %w", address.IP, err)
	}
	gateway := &netlink.Neigh{LinkIndex: route.LinkIndex, State: netlink.NUD_PERMANENT, IP: route.Gw, HardwareAddr: b.mac()}
	if err := netlink.NeighSet(gateway); err != nil {
		return fmt.Errorf("neighbor %s: %w", ipv6Gateway, err)
	}
	if err := netlink.RouteAdd(route); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a route via %s: %w", ipv6Gateway, err)
	}
	return nil
}

// removeIPv6 undoes checkIPv6.
func (b *Bridge) removeIPv6() (err error) {
	for id, at := range b.attached {
		err = errors.Join(err, at.change(func(device netlink.Link) error {
			address, route := containerIPv6(device, b.leases[id])
			return errors.Join(ignoring(netlink.RouteDel(route), unix.ESRCH),
				ignoring(netlink.AddrDel(device, address), unix.EADDRNOTAVAIL, unix.ENXIO))
		}))
	}
	// This also deletes the bridge's route and neighbors.
	err = errors.Join(err, ignoreMissing(sysctl(ipv6Key(b.cfg.Name, "disable_ipv6"), "1")))
	if err := errors.Join(err, disableIPv6Forwarding()); err != nil { // before its guard is deleted
		return err
	}
	b.ipv6Transit = nil
	return b.ipv6Table().Delete()
}

func ignoring(err error, expected ...error) error {
	if slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}

// NamespaceOf returns the network namespace of the connected container with an address in the cluster network, or "".
func (b *Bridge) NamespaceOf(address netip.Addr) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, at := range b.attached {
		if l := b.leases[id]; l.Routed() && l.Address.Addr() == address {
			return at.namespace
		}
	}
	return ""
}
