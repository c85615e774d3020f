package hostaddr

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// guestDevice matches the names of network devices for containers and virtual machines. It covers muster, Docker,
// Podman, CNI plugins, Kubernetes, libvirt, LXC, LXD and Incus.
var guestDevice = regexp.MustCompile(`^(muster0|muster-[a-z2-7]{8}|docker\d+|docker_gwbridge|br-[0-9a-f]{12}|` +
	`podman\d+|(mesos-)?cni.*|cbr\d+|flannel.*|kube-(bridge|ipvs\d+)|nodelocaldns|(vir|lxc|lxd|incus)br\d+)$`)

// unstable holds the flags of IPv6 addresses that change daily or cannot be used.
const unstable = unix.IFA_F_TEMPORARY | unix.IFA_F_DADFAILED

// class orders addresses by how likely other machines are to reach them.
type class int

const (
	external class = iota // an address on a device that leads to other machines
	doubtful              // an address on a device that is down, or on a bridge or dummy without a default route
	guest                 // an address on a container or VM device (guestDevice) without a default route
	loopback
)

type candidate struct {
	addr  netip.Addr
	class class
	route int // index into defaultRoutes, or past its end if the address has no default route
	// source is 0 if this is the source address of the device's default route, and 1 otherwise.
	source int
}

// Ranked returns this machine's addresses, without link-local ones. IPv4 comes before IPv6, and within each family the
// address of the default route is first. Addresses of container bridges are returned only if there are no others.
// Loopback addresses are the last resort.
func Ranked() ([]netip.Addr, error) {
	all, err := candidates()
	// Retry if the kernel interrupts the listing because a device changed. This happens whenever a container starts.
	for retries := 3; retries > 0 && errors.Is(err, netlink.ErrDumpInterrupted); retries-- {
		all, err = candidates()
	}
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.addr.BitLen(), b.addr.BitLen()),
			cmp.Compare(a.route, b.route), cmp.Compare(a.source, b.source))
	})
	var out []netip.Addr
	for _, c := range all {
		if c.class <= max(doubtful, all[0].class) {
			out = append(out, c.addr)
		}
	}
	return out, nil
}

// candidates classifies every address, in the kernel's order: by device, primary addresses first.
func candidates() ([]candidate, error) {
	addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	routes, err := defaultRoutes()
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var out []candidate
	for _, a := range addrs {
		ip, ok := netip.AddrFromSlice(a.IP)
		if !ok || ip.IsLinkLocalUnicast() || !ip.Unmap().Is4() && a.Flags&unstable != 0 {
			continue
		}
		link, err := netlink.LinkByIndex(a.LinkIndex)
		if _, removed := errors.AsType[netlink.LinkNotFoundError](err); removed {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("device of address %s: %w", a.IP, err)
		}
		if isClusterAddress(link, a) {
			continue
		}
		c := candidate{addr: ip.Unmap(), class: classify(link), route: len(routes), source: 1}
		if i := slices.IndexFunc(routes, func(r netlink.Route) bool { return r.LinkIndex == a.LinkIndex }); i >= 0 {
			c.class, c.route = external, i
			if r := routes[i]; r.Src.Equal(a.IP) || r.Src == nil && a.Contains(r.Gw) {
				c.source = 0
			}
		}
		if c.addr.IsLoopback() {
			c.class = loopback
		}
		out = append(out, c)
	}
	return out, nil
}

// classify returns the class of a device that has no default route.
func classify(link netlink.Link) class {
	switch attrs := link.Attrs(); {
	case guestDevice.MatchString(attrs.Name):
		return guest
	case link.Type() == "bridge", link.Type() == "dummy", attrs.Flags&(net.FlagUp|net.FlagLoopback) != net.FlagUp:
		return doubtful
	}
	return external
}

// defaultRoutes returns the default routes of the main routing table, IPv4 first and then by metric. It does not look
// up the route to a public address, because that route may lead through a VPN that other nodes cannot use.
func defaultRoutes() (routes []netlink.Route, err error) {
	err = netlink.RouteListFilteredIter(netlink.FAMILY_ALL, &netlink.Route{}, 0, func(r netlink.Route) bool {
		if len(r.MultiPath) > 0 {
			r.LinkIndex, r.Gw = r.MultiPath[0].LinkIndex, r.MultiPath[0].Gw
		}
		if r.Type == unix.RTN_UNICAST && r.Dst != nil {
			if bits, _ := r.Dst.Mask.Size(); bits == 0 {
				routes = append(routes, r)
			}
		}
		return true
	})
	slices.SortStableFunc(routes, func(a, b netlink.Route) int {
		return cmp.Or(cmp.Compare(a.Family, b.Family), cmp.Compare(a.Priority, b.Priority))
	})
	return routes, err
}

// SupportsIPv6 reports whether this process can open IPv6 sockets. The boot option ipv6.disable=1 prevents that.
func SupportsIPv6() bool {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	return err == nil && unix.Close(fd) == nil
}
