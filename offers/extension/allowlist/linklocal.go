package allowlist

import (
	"net/netip"
	"slices"
)

// LinkLocal lists the link-local IPv4 addresses, and the cloud metadata services that have other addresses: those of
// Alibaba, Azure, AWS and Google. It omits fe80::/10, which no router forwards.
var LinkLocal = []netip.Prefix{
	netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("100.100.100.200/32"),
	netip.MustParsePrefix("168.63.129.16/32"),
	netip.MustParsePrefix("fd00:ec2::254/128"),
	netip.MustParsePrefix("fd20:ce::254/128"),
}

// IsLinkLocal reports whether an address is in LinkLocal.
func IsLinkLocal(ip netip.Addr) bool {
	return slices.ContainsFunc(LinkLocal, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// NamesLinkLocal reports whether a destination of the list lies within LinkLocal. A larger network, such as 0.0.0.0/0,
// does not count.
func (l List) NamesLinkLocal() bool {
	isWithin := func(r AddressRange) bool {
		return slices.ContainsFunc(LinkLocal, func(p netip.Prefix) bool { return p.Contains(r.First) && p.Contains(r.Last) })
	}
	return slices.ContainsFunc(l, func(r Rule) bool {
		return slices.ContainsFunc(r.Ranges, isWithin) || slices.ContainsFunc(r.ipv6, isWithin)
	})
}
