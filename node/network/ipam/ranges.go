package ipam

import (
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap"
)

const (
	blockBits = netmap.BlockBits
	rangeBits = 16 // prefix length of an address range; smaller ranges are used if the pool holds fewer than eight
)

// ErrExhausted means that no free range is left.
var ErrExhausted = errors.New("no free address range: set cluster_network_range to a range that no site uses")

// defaultPools lists the pools from which address ranges are allocated, in order. The first choice is 10.192.0.0/10,
// starting at 10.213.0.0. For sites that use all of 10.0.0.0/8, the fallbacks are part of 172.16.0.0/12 and the
// benchmarking range of RFC 2544.
var defaultPools = []netip.Prefix{
	netip.MustParsePrefix("10.213.0.0/16"), netip.MustParsePrefix("10.214.0.0/15"),
	netip.MustParsePrefix("10.216.0.0/13"), netip.MustParsePrefix("10.224.0.0/11"),
	netip.MustParsePrefix("10.192.0.0/10"), netip.MustParsePrefix("172.24.0.0/14"),
	netip.MustParsePrefix("198.18.0.0/15"),
}

// addRange allocates a new address range and appends it to list. The range overlaps neither existing ranges nor the
// members' routes.
func (s *State) addRange(list *[]netip.Prefix) error {
	r, found := s.freeRange(s.avoidedRoutes())
	if !found {
		return ErrExhausted
	}
	*list, s.changed[rangesKey] = append(slices.Clip(*list), r), true
	return nil
}

// freeRange returns the first unallocated range that overlaps none of the routes.
func (s *State) freeRange(routes []netip.Prefix) (netip.Prefix, bool) {
	pools, bits := defaultPools, rangeBits
	if s.pool.IsValid() {
		pools, bits = []netip.Prefix{s.pool}, max(rangeBits, s.pool.Bits()+3)
	}
	taken := slices.Concat(s.ranges.Tasks, s.ranges.VIPs, routes)
	for _, pool := range pools {
		for r := range subnets(pool, bits) {
			if !slices.ContainsFunc(taken, r.Overlaps) {
				return r, true
			}
		}
	}
	return netip.Prefix{}, false
}

// avoidedRoutes returns the routes that allocations must not overlap. The routes of confined members count only while
// they leave a free range, so that such a member cannot stop all allocations.
func (s *State) avoidedRoutes() []netip.Prefix {
	all := s.withoutPoolRoutes(s.routes)
	if _, found := s.freeRange(all); found {
		return all
	}
	trusted := map[netip.Prefix]int{}
	for id, n := range s.nodes {
		if !s.IsConfined(id) {
			for _, r := range n.Routes {
				trusted[r]++
			}
		}
	}
	return s.withoutPoolRoutes(trusted)
}

// withoutPoolRoutes omits the routes that cover the whole configured pool, because the operator has reserved the pool
// for muster.
func (s *State) withoutPoolRoutes(routes map[netip.Prefix]int) []netip.Prefix {
	return slices.DeleteFunc(slices.Collect(maps.Keys(routes)), func(r netip.Prefix) bool {
		return s.pool.IsValid() && r.Bits() <= s.pool.Bits() && r.Overlaps(s.pool)
	})
}

// subnets iterates over the subnets of an IPv4 prefix that have the given prefix length.
func subnets(p netip.Prefix, bits int) iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		first := binary.BigEndian.Uint32(p.Addr().AsSlice())
		for i := range uint32(1) << (bits - p.Bits()) {
			var ip [4]byte
			binary.BigEndian.PutUint32(ip[:], first+i<<(32-bits))
			if !yield(netip.PrefixFrom(netip.AddrFrom4(ip), bits)) {
				return
			}
		}
	}
}
