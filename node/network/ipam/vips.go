package ipam

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"
)

// maxIdleVIPs is the maximum number of unused names that keep their virtual IP. Beyond this limit, the names that have
// been unused longest release their addresses.
const maxIdleVIPs = 4096

// vip is a name's virtual IP. It is compact, because most of them can belong to deleted services.
type vip struct {
	address   [4]byte
	idle      bool
	idleSince int64 // Unix nanoseconds
}

// vipRecord is the stored form of a vip.
type vipRecord struct {
	Address   netip.Addr `json:"address"`
	IdleSince time.Time  `json:"idle_since,omitzero"` // zero while the name is in use
}

func (v vip) record() vipRecord {
	r := vipRecord{Address: netip.AddrFrom4(v.address)}
	if v.idle {
		r.IdleSince = time.Unix(0, v.idleSince).UTC()
	}
	return r
}

func (s *State) loadVIP(name string, value []byte) error {
	var r vipRecord
	if err := json.Unmarshal(value, &r); err != nil {
		return err
	}
	if !r.Address.Is4() {
		return fmt.Errorf("%s is not an IPv4 address", r.Address)
	}
	v := vip{address: r.Address.As4()}
	if !r.IdleSince.IsZero() {
		v.idle, v.idleSince = true, r.IdleSince.UnixNano()
	}
	s.vips[name], s.usedVIP[v.address] = v, true
	return nil
}

// VIP returns the virtual IP of a name, allocates one if necessary, and marks the name as in use.
func (s *State) VIP(name string) (netip.Addr, error) {
	if v, ok := s.vips[name]; ok {
		if v.idle {
			s.vips[name], s.changed[vipKeys+name] = vip{address: v.address}, true
		}
		return netip.AddrFrom4(v.address), nil
	}
	ip, found := s.freeVIP()
	for ; !found; ip, found = s.freeVIP() {
		if err := s.addRange(&s.ranges.VIPs); err != nil {
			return netip.Addr{}, err
		}
	}
	s.vips[name], s.usedVIP[ip.As4()], s.ranges.LastVIP = vip{address: ip.As4()}, true, ip
	s.changed[vipKeys+name], s.changed[rangesKey] = true, true
	return ip, nil
}

// freeVIP returns the next free address after the one that was allocated last. A released address is therefore reused
// as late as possible, which protects clients that have cached it.
func (s *State) freeVIP() (netip.Addr, bool) {
	ranges := s.ranges.VIPs
	if i := slices.IndexFunc(ranges, func(r netip.Prefix) bool { return r.Contains(s.ranges.LastVIP) }); i >= 0 {
		if ip, found := s.firstFreeVIP(ranges[i], s.ranges.LastVIP); found {
			return ip, true
		}
		ranges = slices.Concat(ranges[i+1:], ranges[:i+1])
	}
	for _, r := range ranges {
		if ip, found := s.firstFreeVIP(r, r.Addr()); found {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// firstFreeVIP searches r from the given address. It skips addresses that end in 0 or 255, which some clients reject.
func (s *State) firstFreeVIP(r netip.Prefix, from netip.Addr) (netip.Addr, bool) {
	for ip := from; r.Contains(ip); ip = ip.Next() {
		if last := ip.As4()[3]; last != 0 && last != 255 && !s.usedVIP[ip.As4()] {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// IdleVIP is a name that has a virtual IP but is not in use.
type IdleVIP struct {
	Name    string
	Address netip.Addr
	Since   time.Time
}

// IdleVIPs iterates over the idle names in no particular order.
func (s *State) IdleVIPs() iter.Seq[IdleVIP] {
	return func(yield func(IdleVIP) bool) {
		for name, v := range s.vips {
			if v.idle && !yield(IdleVIP{name, netip.AddrFrom4(v.address), time.Unix(0, v.idleSince)}) {
				return
			}
		}
	}
}

// MarkIdle marks the names for which inUse returns false as idle, and releases those beyond maxIdleVIPs.
func (s *State) MarkIdle(inUse func(name string) bool, now time.Time) {
	count := 0
	for name, v := range s.vips {
		if !v.idle && !inUse(name) {
			v.idle, v.idleSince = true, now.UnixNano()
			s.vips[name], s.changed[vipKeys+name] = v, true
		}
		if v.idle {
			count++
		}
	}
	if count <= maxIdleVIPs {
		return
	}
	idle := slices.AppendSeq(make([]IdleVIP, 0, count), s.IdleVIPs())
	slices.SortFunc(idle, func(a, b IdleVIP) int { return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Name, b.Name)) })
	for _, v := range idle[maxIdleVIPs:] {
		s.ReleaseVIP(v)
	}
}

// ReleaseVIP frees the address of an idle name. It may be called while iterating over IdleVIPs.
func (s *State) ReleaseVIP(v IdleVIP) {
	delete(s.vips, v.Name)
	delete(s.usedVIP, v.Address.As4())
	s.changed[vipKeys+v.Name] = true
}
