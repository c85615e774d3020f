package network

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

// idleVIPLifetime is how long a VIP from a port label stays in the network map after its last task has stopped. During
// this time, the name still resolves and connections are refused. This is better than a failed lookup, which clients
// would cache.
const idleVIPLifetime = time.Hour

// idleVIPRetention is how long an unused name keeps its VIP.
const idleVIPRetention = 14 * 24 * time.Hour

// serviceTable holds the services of the map with their virtual IPs, but without their backends.
type serviceTable struct {
	entries  map[string]*netmap.Service
	problems []string
	stale    bool
}

// updateServices assigns the virtual IPs, and returns the changed services. If a service appears, disappears or changes
// its kind, its backends are added to stale.
func (b *Builder) updateServices(now time.Time, stale *sets.Set[replica.BackendID]) map[string]*netmap.Service {
	old, next := b.services.entries, b.tasks.Services()
	b.services = serviceTable{entries: next}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		var err error
		if s := next[name]; s.VIP.IsValid() {
			err = checkLiteralAddress(s.VIP, b.addresses.Ranges(), b.nodes.reserved[s.VIP] > 0)
		} else {
			s.VIP, err = b.addresses.VIP(name)
		}
		if err != nil {
			delete(next, name)
			b.services.problems = append(b.services.problems, fmt.Sprintf("virtual IP %s: %v", name, err))
		}
	}
	inUse := func(name string) bool { return next[name] != nil }
	b.addresses.MarkIdle(inUse, now)
	for idle := range b.addresses.IdleVIPs() {
		if now.Sub(idle.Since) > idleVIPRetention {
			b.addresses.ReleaseVIP(idle)
		}
		if strings.HasSuffix(idle.Name, netmap.VIPDomain) && now.Sub(idle.Since) < idleVIPLifetime && !inUse(idle.Name) {
			next[idle.Name] = &netmap.Service{Name: idle.Name, VIP: idle.Address}
		}
	}
	return b.compareServices(old, next, stale)
}

// assignVIPs returns declared services with their virtual IPs, by name. If that fails, updateServices reports why.
func (b *Builder) assignVIPs(names []string) (declared map[string]*netmap.Service, failed bool) {
	declared = make(map[string]*netmap.Service, len(names))
	for _, name := range slices.Sorted(slices.Values(names)) {
		vip, err := b.addresses.VIP(name)
		if err != nil {
			return nil, true
		}
		declared[name] = b.tasks.DeclaredService(name)
		declared[name].VIP = vip
	}
	return declared, false
}

// replaceServices is like updateServices if only the given services have changed.
func (b *Builder) replaceServices(
	next map[string]*netmap.Service, stale *sets.Set[replica.BackendID],
) map[string]*netmap.Service {
	old := make(map[string]*netmap.Service, len(next))
	for name, s := range next {
		old[name] = b.services.entries[name]
		b.services.entries[name] = s
	}
	return b.compareServices(old, next, stale)
}

func (b *Builder) compareServices(
	old, next map[string]*netmap.Service, stale *sets.Set[replica.BackendID],
) map[string]*netmap.Service {
	changed := replica.CompareValues(old, next)
	for name, s := range changed {
		if s == nil || old[name] == nil || s.Kubernetes != old[name].Kubernetes {
			for task := range b.tasks.TasksOf(name) {
				stale.Add(replica.BackendID{Service: name, Task: task})
			}
		}
	}
	return changed
}

// checkLiteralAddress validates an IP address in a VIP label. It rejects addresses that would let a framework intercept
// the traffic of other tasks or of nodes.
func checkLiteralAddress(ip netip.Addr, ranges netmap.Ranges, reserved bool) error {
	switch {
	case ranges.Contains(ip):
		return fmt.Errorf("%s belongs to the cluster network's own ranges", ip)
	case reserved:
		return fmt.Errorf("%s is the address of a node", ip)
	}
	return nil
}

// checkLiteralVIP is checkLiteralAddress for the ranges and nodes of a map.
func checkLiteralVIP(m *netmap.Map, ip netip.Addr) error {
	reserved := false
	for _, n := range m.Nodes {
		reserved = reserved || slices.Contains(reservedAddresses(n), ip)
	}
	return checkLiteralAddress(ip, m.Ranges, reserved)
}

// reservedAddresses returns the addresses of a node that no VIP label may use. It omits those that a confined node only
// claims, because the node could otherwise remove any such VIP. n may be nil.
func reservedAddresses(n *netmap.Node) (all []netip.Addr) {
	if n == nil {
		return nil
	}
	if n.NAT.IsValid() {
		all = append(all, n.NAT)
	}
	if !n.Unverified {
		all = append(all, n.Machine)
	}
	if !n.Confined {
		for _, e := range n.Endpoints {
			all = append(all, e.Addr())
		}
	}
	return all
}
