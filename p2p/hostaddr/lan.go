package hostaddr

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
)

// How long LAN waits for the default gateway to respond, and how often it checks.
const (
	gatewayTimeout = time.Second
	gatewayPoll    = 10 * time.Millisecond
)

// LAN returns an identifier for the local network of one of this machine's addresses. The identifier combines the
// subnet with the default gateway's MAC address, because many sites use the same private subnet. certain is false if
// the gateway does not respond.
func LAN(ctx context.Context, ip netip.Addr) (id string, certain bool, err error) {
	addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return "", false, fmt.Errorf("list addresses: %w", err)
	}
	routes, err := defaultRoutes()
	if err != nil {
		return "", false, fmt.Errorf("list routes: %w", err)
	}
	for _, a := range addrs {
		if !a.IP.Equal(ip.AsSlice()) {
			continue
		}
		subnet := (&net.IPNet{IP: a.IP.Mask(a.Mask), Mask: a.Mask}).String()
		for _, r := range routes {
			if r.LinkIndex == a.LinkIndex && r.Gw != nil && (r.Gw.To4() != nil) == ip.Is4() {
				mac, err := gatewayMAC(ctx, r)
				return subnet + " via " + mac.String(), mac != nil, err
			}
		}
		return subnet, true, nil
	}
	return ip.String(), true, nil // ip is not on any local device, so it belongs to a NAT that forwards to this machine
}

// gatewayMAC returns the MAC address of a route's gateway, or nil if the gateway does not respond.
func gatewayMAC(ctx context.Context, r netlink.Route) (net.HardwareAddr, error) {
	ctx, cancel := context.WithTimeout(ctx, gatewayTimeout)
	defer cancel()
	for requested := false; ; requested = true {
		neighbors, err := netlink.NeighList(r.LinkIndex, r.Family)
		if err != nil {
			return nil, fmt.Errorf("list neighbors: %w", err)
		}
		for _, n := range neighbors {
			if n.IP.Equal(r.Gw) && (len(n.HardwareAddr) > 0 || n.State == netlink.NUD_NOARP) {
				return append(net.HardwareAddr{}, n.HardwareAddr...), nil
			}
		}
		if !requested { // NTF_USE makes the kernel resolve the address, as a packet to it would
			err := netlink.NeighSet(&netlink.Neigh{LinkIndex: r.LinkIndex, IP: r.Gw, Flags: netlink.NTF_USE})
			if err != nil {
				return nil, fmt.Errorf("resolve the gateway %s: %w", r.Gw, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil, nil
		case <-time.After(gatewayPoll):
		}
	}
}
