package allowlist

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
)

// IPBlock is a CIDR range without some of its subranges.
type IPBlock struct {
	CIDR   string
	Except []string
}

// AddressRange is an inclusive range of IPv4 addresses.
type AddressRange struct{ First, Last netip.Addr }

// Ranges returns the block's addresses. It returns none with an error, so that a bad exception allows nothing.
func (b IPBlock) Ranges() ([]AddressRange, error) {
	all, err := parseRange(b.CIDR)
	if err != nil || !all.First.IsValid() {
		return nil, err
	}
	ranges := []AddressRange{all}
	for _, text := range b.Except {
		except, err := parseRange(text)
		if err != nil {
			return nil, err
		}
		var rest []AddressRange
		for _, r := range ranges {
			rest = append(rest, r.without(except)...)
		}
		ranges = rest
	}
	return ranges, nil
}

func (r AddressRange) contains(a netip.Addr) bool { return !a.Less(r.First) && !r.Last.Less(a) }

func (r AddressRange) without(other AddressRange) (rest []AddressRange) {
	if other.Last.Less(r.First) || r.Last.Less(other.First) {
		return []AddressRange{r}
	}
	if r.First.Less(other.First) {
		rest = append(rest, AddressRange{r.First, other.First.Prev()})
	}
	if other.Last.Less(r.Last) {
		rest = append(rest, AddressRange{other.Last.Next(), r.Last})
	}
	return rest
}

// parseRange returns the zero value for IPv6, which containers do not have. It rejects leading zeros and IPv4-mapped
// addresses, which Kubernetes accepts with a warning that they are ambiguous.
func parseRange(cidr string) (AddressRange, error) {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil || prefix.Addr().Is4In6() {
		return AddressRange{}, fmt.Errorf("got %.60q, expected a range such as 10.1.0.0/16", cidr)
	}
	if !prefix.Addr().Is4() {
		return AddressRange{}, nil
	}
	last := prefix.Addr().As4()
	binary.BigEndian.PutUint32(last[:], binary.BigEndian.Uint32(last[:])|math.MaxUint32>>prefix.Bits())
	return AddressRange{prefix.Masked().Addr(), netip.AddrFrom4(last)}, nil
}
