package rules

import (
	"net/netip"
	"slices"
)

// Summarize merges networks until at most limit remain. The result covers all input networks. The smallest networks are
// merged first, which keeps the number of extra addresses low. The input must be sorted and free of overlaps, and limit
// must be positive.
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
