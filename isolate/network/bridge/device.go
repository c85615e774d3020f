package bridge

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
)

// isLinkNotFound reports whether err means that a device does not exist.
func isLinkNotFound(err error) bool {
	var none netlink.LinkNotFoundError
	return errors.As(err, &none)
}

// ensureDevice returns the bridge device. It creates the device and adds the subnet's gateway address if necessary.
func (b *Bridge) ensureDevice() (netlink.Link, error) {
	link, err := netlink.LinkByName(b.cfg.Name)
	if isLinkNotFound(err) {
		link, err = b.createDevice()
	}
	if err == nil && b.subnet.IsValid() {
		gateway := netip.PrefixFrom(b.subnet.Addr().Next(), b.subnet.Bits())
		err = netlink.AddrReplace(link, &netlink.Addr{IPNet: ipNet(gateway)})
	}
	if err != nil {
		return nil, fmt.Errorf("bridge %s: %w", b.cfg.Name, err)
	}
	return link, nil
}

// deleteSubnetAddress removes the gateway address of a subnet that is no longer in use from the bridge device.
func (b *Bridge) deleteSubnetAddress() error {
	link, err := netlink.LinkByName(b.cfg.Name)
	if isLinkNotFound(err) {
		return nil
	}
	var addresses []netlink.Addr
	if err == nil {
		addresses, err = listAddresses(link)
	}
	for _, a := range addresses {
		if ones, bits := a.Mask.Size(); ones < bits {
			err = errors.Join(err, netlink.AddrDel(link, &a))
		}
	}
	if err != nil {
		return fmt.Errorf("remove the previous subnet from bridge %s: %w", b.cfg.Name, err)
	}
	return nil
}

// mac returns the bridge's MAC address. The address is set explicitly, because the kernel would otherwise give the
// bridge the address of an attached container device.
func (b *Bridge) mac() net.HardwareAddr {
	sum := sha256.Sum256([]byte(b.cfg.Name))
	return append(net.HardwareAddr{0x02, 0x6d}, sum[:4]...)
}

// mac returns the container's MAC address. It is derived from the IP address, so that ARP caches stay correct when an
// IP address is reused.
func (l Lease) mac() net.HardwareAddr {
	return append(net.HardwareAddr{0x02, 0x6d}, l.Address.Addr().AsSlice()...)
}

// createDevice creates the bridge device, and removes it again if it cannot be configured.
func (b *Bridge) createDevice() (netlink.Link, error) {
	mtu := cmp.Or(uplinkMTU(), 1500)
	link := &netlink.Bridge{Name: b.cfg.Name, MTU: mtu, HardwareAddr: b.mac()}
	if err := netlink.LinkAdd(link); err != nil {
		return nil, err
	}
	if err := b.configureDevice(link); err != nil {
		return nil, errors.Join(err, netlink.LinkDel(link))
	}
	return link, nil
}

func (b *Bridge) configureDevice(link netlink.Link) error {
	disableIPv6 := ignoreMissing(sysctl(ipv6Key(b.cfg.Name, "disable_ipv6"), "1")) // until checkIPv6 has prepared it
	if err := errors.Join(disableIPv6, b.checkSysctls(repairNow)); err != nil {
		return err
	}
	return netlink.LinkSetUp(link)
}

func sysctl(key, value string) error {
	if err := os.WriteFile("/proc/sys/"+key, []byte(value), 0); err != nil {
		return fmt.Errorf("set %s to %s: %w", strings.ReplaceAll(key, "/", "."), value, err)
	}
	return nil
}

// uplinkMTU returns the MTU of the device that has the default route, or 0 if it is unknown. The result is at least
// TunnelMTU, which the containers' routes to the cluster network rely on.
func uplinkMTU() int {
	if mtu := defaultRouteMTU(netlink.FAMILY_V4); mtu > 0 {
		return mtu
	}
	return defaultRouteMTU(netlink.FAMILY_V6)
}

func defaultRouteMTU(family int) int {
	routes, err := netlink.RouteList(nil, family)
	if err != nil {
		return 0
	}
	for _, r := range routes {
		if r.Dst != nil && r.Dst.IP.IsUnspecified() || r.Dst == nil {
			if link, err := netlink.LinkByIndex(r.LinkIndex); err == nil && link.Attrs().MTU > 0 && link.Attrs().MTU < 65536 {
				return max(link.Attrs().MTU, TunnelMTU)
			}
		}
	}
	return 0
}

// attachVeth connects a container's namespace to the bridge with a veth pair, and sets its address and routes.
func (b *Bridge) attachVeth(bridge netlink.Link, id, namespace, device string) error {
	lease := b.leases[id]
	if err := deleteLink(lease.Link); err != nil { // left over from an earlier attempt
		return err
	}
	if b.ipv6 && lease.Routed() { // makes checkIPv6 configure the new device
		if err := ignoring(netlink.NeighDel(lease.neighbor(bridge)), unix.ENOENT); err != nil {
			return fmt.Errorf("remove the IPv6 neighbor of device %s: %w", lease.Link, err)
		}
	}
	ns, err := vnetns.GetFromPath(namespace)
	if err != nil {
		return err
	}
	defer ns.Close()
	mtu := bridge.Attrs().MTU
	pair := netlink.NewVeth(netlink.LinkAttrs{Name: lease.Link, MTU: mtu, MasterIndex: bridge.Attrs().Index})
	pair.PeerName, pair.PeerNamespace, pair.PeerMTU = device, netlink.NsFd(int(ns)), uint32(mtu)
	pair.PeerHardwareAddr = lease.mac()
	if err := netlink.LinkAdd(pair); err != nil {
		return fmt.Errorf("create device %s: %w", lease.Link, err)
	}
	if err := netlink.LinkSetAlias(pair, id); err != nil { // helps operators identify the device
		return err
	}
	// Hairpin mode lets a container reach itself through a mapped host port.
	if err := netlink.LinkSetHairpin(pair, true); err != nil {
		return err
	}
	if err := netlink.LinkSetUp(pair); err != nil {
		return err
	}
	if lease.Routed() {
		if err := addHostRoutes(bridge, lease); err != nil {
			return err
		}
	}
	if err := netns.Do(namespace, func() error { return b.configureContainerDevice(lease, device) }); err != nil {
		return err
	}
	return waitUntilUp(bridge.Attrs().Name)
}

// configureContainerDevice sets the address and routes of a container's device. It runs in the container's namespace.
func (b *Bridge) configureContainerDevice(lease Lease, device string) error {
	inside, err := netlink.LinkByName(device)
	if err != nil {
		return fmt.Errorf("device %s: %w", device, err)
	}
	if err := netlink.AddrAdd(inside, &netlink.Addr{IPNet: ipNet(lease.Address)}); err != nil {
		return fmt.Errorf("address %s: %w", lease.Address, err)
	}
	if err := netlink.LinkSetUp(inside); err != nil {
		return err
	}
	gateway := Gateway(lease)
	if lease.Routed() {
		if err := addClusterRoutes(inside, gateway, b.cluster.Ranges); err != nil {
			return err
		}
	}
	if lease.Subnet.IsValid() {
		if err := prepareSubnet(device, lease.Subnet); err != nil {
			return err
		}
	}
	// A network that was joined earlier may already provide the default route.
	err = netlink.RouteAdd(&netlink.Route{LinkIndex: inside.Attrs().Index, Gw: gateway.AsSlice()})
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a route via %s: %w", gateway, err)
	}
	return waitUntilUp(device)
}

// waitUntilUp waits until a device is operational, which takes milliseconds after it is set up. Packets sent before
// that are lost.
func waitUntilUp(device string) error {
	for end := time.Now().Add(2 * time.Second); ; time.Sleep(time.Millisecond) {
		link, err := netlink.LinkByName(device)
		if err != nil {
			return fmt.Errorf("device %s: %w", device, err)
		}
		if link.Attrs().OperState == netlink.OperUp {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("device %s did not come up: its state is %s", device, link.Attrs().OperState)
		}
	}
}

// deleteLink removes a host device and, for a veth, its peer. A missing device is not an error.
func deleteLink(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil && !isLinkNotFound(err) && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("remove device %s: %w", name, err)
	}
	return nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
