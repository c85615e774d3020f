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
