package rules

import (
	"net/netip"
	"slices"
)

// Summarize returns at most limit networks that cover the given ones, which must be sorted and must not overlap. It
// shortens the longest prefixes first, so that the result covers few additional addresses. limit must be positive.
func Summarize(networks []netip.Prefix, limit int) []netip.Prefix {
	networks = slices.Clone(networks)
	for bits := 31; len(networks) > limit; bits-- {
		for i, p := range networks {
			networks[i] = netip.PrefixFrom(p.Addr(), min(bits, p.Bits())).Masked()
		}
		networks = slices.Compact(networks)
	}
	return networks
}
