package bridge

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// ErrSubnet means that a subnet cannot be used. The wrapping error gives the reason.
var ErrSubnet = errors.New("unusable subnet")

// CheckSubnet returns an error if p is not a valid subnet for containers.
func CheckSubnet(p netip.Prefix) error {
	switch {
	case !p.Addr().Is4():
		return fmt.Errorf("%w: %s is not IPv4", ErrSubnet, p)
	case p != p.Masked():
		return fmt.Errorf("%w: %s has host bits set; the network address is %s", ErrSubnet, p, p.Masked())
	case p.Bits() < 8 || p.Bits() > 29:
		return fmt.Errorf("%w: %s: the prefix length must be between 8 and 29", ErrSubnet, p)
	case p.Addr().IsLoopback() || p.Addr().IsMulticast() || p.Addr().IsUnspecified():
		return fmt.Errorf("%w: %s is not a unicast network", ErrSubnet, p)
	}
	return nil
}

// candidates yields private subnets that the bridge could use, each with room for 4,092 containers. Ranges that other
// software commonly uses come last.
func candidates(yield func(netip.Prefix) bool) {
	for _, block := range []netip.Prefix{
		netip.MustParsePrefix("172.30.0.0/16"), netip.MustParsePrefix("10.213.0.0/16"), netip.MustParsePrefix("192.168.192.0/18"),
	} {
		const bits = 20
		addr := block.Addr().As4()
		for i := range 1 << (bits - block.Bits()) {
			third := addr[2] + byte(i<<4)
			if !yield(netip.PrefixFrom(netip.AddrFrom4([4]byte{addr[0], addr[1], third, 0}), bits)) {
				return
			}
		}
	}
}

// chooseSubnet returns the configured subnet, or the first unused candidate if none is configured. It fails if the
// configured subnet is already in use.
func chooseSubnet(wanted netip.Prefix) (netip.Prefix, error) {
	used, err := subnetsInUse()
	if err != nil {
		return netip.Prefix{}, err
	}
	if wanted.IsValid() {
		if p, ok := overlapped(wanted, used); ok {
			return netip.Prefix{}, fmt.Errorf("%w: %s overlaps %s, an existing address or route on this machine", ErrSubnet, wanted, p)
		}
		return wanted, nil
	}
	for p := range candidates {
		if _, ok := overlapped(p, used); !ok {
			return p, nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("%w: every default container subnet overlaps a route on this machine: set container_subnet", ErrSubnet)
}

func overlapped(p netip.Prefix, used []netip.Prefix) (netip.Prefix, bool) {
	for _, u := range used {
		if p.Overlaps(u) {
			return u, true
		}
	}
	return netip.Prefix{}, false
}

// subnetsInUse returns the networks in which the machine has an address or a route, ignoring default routes.
func subnetsInUse() ([]netip.Prefix, error) {
	routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	addresses, err := listAddresses(nil)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	var nets []*net.IPNet
	for _, r := range routes {
		nets = append(nets, r.Dst)
	}
	for _, a := range addresses {
		nets = append(nets, a.IPNet)
	}
	var out []netip.Prefix
	for _, n := range nets {
		if n == nil {
			continue
		}
		addr, ok := netip.AddrFromSlice(n.IP)
		ones, _ := n.Mask.Size()
		if ok && ones > 1 { // skip 0.0.0.0/1 and 128.0.0.0/1, which VPNs use as a default route
			out = append(out, netip.PrefixFrom(addr.Unmap(), ones).Masked())
		}
	}
	return out, nil
}
