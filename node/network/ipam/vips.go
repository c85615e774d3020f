package ipam

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// maxIdleVIPs is the maximum number of unused names that keep their virtual IP. Beyond this limit, the names that have
// been unused longest release their addresses.
const maxIdleVIPs = 4096

// vip is the stored record of a name's virtual IP.
type vip struct {
	Address   netip.Addr `json:"address"`
	IdleSince time.Time  `json:"idle_since,omitzero"` // zero while the name is in use
}

// VIP returns the virtual IP of a name, allocates one if necessary, and marks the name as in use.
func (s *State) VIP(name string) (netip.Addr, error) {
	if v := s.vips[name]; v != nil {
		if !v.IdleSince.IsZero() {
			v.IdleSince, s.changed[vipKeys+name] = time.Time{}, true
		}
		return v.Address, nil
	}
	ip, found := s.freeVIP()
	for ; !found; ip, found = s.freeVIP() {
		if err := s.addRange(&s.ranges.VIPs); err != nil {
			return netip.Addr{}, err
		}
	}
	s.vips[name], s.usedVIP[ip], s.ranges.LastVIP = &vip{Address: ip}, true, ip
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
		if last := ip.As4()[3]; last != 0 && last != 255 && !s.usedVIP[ip] {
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

// MarkIdle marks the names for which inUse returns false as idle, and returns all idle names, the most recent first.
func (s *State) MarkIdle(inUse func(name string) bool, now time.Time) (idle []IdleVIP) {
	for name, v := range s.vips {
		if inUse(name) {
			continue
		}
		if v.IdleSince.IsZero() {
			v.IdleSince, s.changed[vipKeys+name] = now, true
		}
		idle = append(idle, IdleVIP{name, v.Address, v.IdleSince})
	}
	slices.SortFunc(idle, func(a, b IdleVIP) int { return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Name, b.Name)) })
	kept := min(len(idle), maxIdleVIPs)
	for _, v := range idle[kept:] {
		delete(s.vips, v.Name)
		delete(s.usedVIP, v.Address)
		s.changed[vipKeys+v.Name] = true
	}
	return idle[:kept]
}
