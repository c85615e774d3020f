package address

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"muster/p2p/directory"
)

// RankedLabel shows a node of 0.7.0 that the addresses are sorted with the most reachable first. It would otherwise
// guess which of them belong to container bridges.
const RankedLabel = "ranked_addresses"

// APIsLabel holds the comma-separated host:port addresses at which a node serves other machines.
const APIsLabel = "apis"

// Machine returns the IP address of a node's machine, which DNS returns for the node's tasks. It prefers the
// agent API's address if the node has announced that address. Otherwise it returns the most reachable announced
// address, or the zero address if there is none.
func Machine(d directory.Node) netip.Addr {
	ips := directIPs(d.Addresses)
	if len(ips) == 0 {
		return netip.Addr{}
	}
	if api, err := netip.ParseAddrPort(d.AgentAPI); err == nil && !api.Addr().IsLoopback() {
		if slices.Contains(ips, api.Addr()) {
			return api.Addr()
		}
	}
	return ips[max(0, slices.IndexFunc(ips, netip.Addr.Is4))] // containers can reach only IPv4 addresses
}

// API returns the address at which a node's neighbors reach its cluster API, or the zero value if it listens only on
// loopback. A loopback address counts if the mesh uses one too, because all nodes then share the machine.
func API(d directory.Node) netip.AddrPort {
	api, err := netip.ParseAddrPort(d.API)
	machine := Machine(d)
	own := netip.AddrPortFrom(machine, api.Port())
	switch {
	case err != nil, api.Addr().IsLoopback() && !machine.IsLoopback():
		return netip.AddrPort{}
	case slices.Contains(strings.Split(d.Labels[APIsLabel], ","), own.String()):
		return own // api may belong to a NAT, which need not forward connections from inside
	case api.Addr().IsLoopback(), slices.Contains(directIPs(d.Addresses), api.Addr()):
		return api // it may listen on no other address
	}
	return own
}

// String returns Machine as a string, or "" if there is none.
func String(d directory.Node) string {
	if ip := Machine(d); ip.IsValid() {
		return ip.String()
	}
	return ""
}

// UDP returns the addresses of the UDP port in multiaddrs such as /ip4/10.0.0.1/udp/5055/quic-v1, except those
// of relays.
func UDP(multiaddrs []string) (out []netip.AddrPort) {
	for _, a := range multiaddrs {
		if parts := strings.Split(a, "/"); len(parts) >= 5 && parts[3] == "udp" && !strings.Contains(a, "/p2p-circuit") {
			if at, err := netip.ParseAddrPort(net.JoinHostPort(parts[2], parts[4])); err == nil {
				out = append(out, at)
			}
		}
	}
	return out
}

// directIPs returns the IP addresses in multiaddrs such as /ip4/10.0.0.1/tcp/5055, except those of relays.
func directIPs(multiaddrs []string) (ips []netip.Addr) {
	for _, a := range multiaddrs {
		if parts := strings.SplitN(a, "/", 4); len(parts) >= 3 && !strings.Contains(a, "/p2p-circuit") {
			if ip, err := netip.ParseAddr(parts[2]); err == nil {
				ips = append(ips, ip)
			}
		}
	}
	return ips
}
