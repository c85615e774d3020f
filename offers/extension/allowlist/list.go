package allowlist

import (
	"net/netip"
	"slices"
)

// List allows the connections that match one of its rules.
type List []Rule

// Rule matches a connection if its peer is in one of Sets or Ranges, and its destination matches one of Ports.
type Rule struct {
	Sets   []string // the names of address sets in the packet filter
	Ranges []AddressRange
	Ports  []PortRange // empty for all ports and protocols

	ipv6     []AddressRange // see List.IPv6
	internet bool           // ipv6 stands for the public addresses
}

// IPv6 returns the list for IPv6 peers. The networks in local are not a part of the internet, although a site's
// addresses are usually public.
func (l List) IPv6(local []netip.Prefix) (out List) {
	for _, r := range l {
		if ranges := r.ipv6; len(ranges) > 0 {
			if r.internet {
				ranges = subtract(ranges, local...)
			}
			out = append(out, Rule{Ranges: ranges, Ports: r.Ports})
		}
	}
	return out
}

// PortRange is an inclusive range of destination ports.
type PortRange struct {
	Protocol    string // TCP, UDP or SCTP
	First, Last uint16
	Set         string // if not empty, the destination address and port must also be in this port set
}

// AllowsTCP reports whether the list allows an outgoing TCP connection. It treats all sets as empty.
func (l List) AllowsTCP(to netip.AddrPort) bool {
	hasAddress := func(r AddressRange) bool { return r.contains(to.Addr()) }
	hasPort := func(p PortRange) bool {
		return p.Protocol == "TCP" && p.Set == "" && p.First <= to.Port() && to.Port() <= p.Last
	}
	return slices.ContainsFunc(l, func(r Rule) bool {
		return slices.ContainsFunc(r.Ranges, hasAddress) && (len(r.Ports) == 0 || slices.ContainsFunc(r.Ports, hasPort))
	})
}
