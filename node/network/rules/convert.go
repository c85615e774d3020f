package rules

import (
	"net/netip"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// Conditions holds the local node's state that affects the kernel's rules but is not in the network map.
type Conditions struct {
	Unreachable map[netmap.NodeID]bool // the nodes that the tunnel cannot reach
	Routed      []netip.Prefix         // the machine's own routes, excluding those of the cluster network
	Containers  map[string]string      // the ID of each local task's outermost container, by task ID
	Tasks       []LocalTask

	history addressHistory
	limited limitedContainers
}

// converter builds a cluster.Spec from a map that contains the local node.
type converter struct {
	*netmap.Map
	Conditions
	site       string // of the local node
	sharesNode bool   // see netmap.Map.SharedNode
	clashes    []netip.Prefix
	services   []*netmap.Service // including the jobs, which have no virtual IP

	confinedIngress []netip.Addr
	starting        []LocalTask // see startingClients
}

// Convert returns the kernel state for a map. It is the zero Spec if the local node is not in the map.
func Convert(m *netmap.Map, conditions Conditions) cluster.Spec {
	local := m.Local()
	if local == nil {
		return cluster.Spec{}
	}
	c := converter{
		Map: m, Conditions: conditions, site: local.Site, sharesNode: m.SharedNode() != "",
		confinedIngress: confinedIngress(m),
		clashes:         cluster.OverlappingNetworks(conditions.Routed, slices.Concat(m.Ranges.Tasks, m.Ranges.VIPs)),
		services:        m.Workloads(), starting: startingClients(m, conditions.Tasks),
	}
	spec := cluster.Spec{
		Address: local.Address(), Blocks: local.Blocks, Machine: local.Machine,
		TaskRanges: m.Ranges.Tasks, VIPRanges: m.Ranges.VIPs, Partial: m.Scope != nil,
	}
	taken := make(map[netip.Addr]bool, len(c.services))
	// Process named services first, so that a VIP label with an IP address cannot take over a named service's virtual
	// IP.
	for _, literal := range []bool{false, true} {
		for _, s := range c.services {
			if isLiteral(s) == literal && !taken[s.VIP] && c.usableVIP(s.VIP) && m.Coverage(s.Name) != netmap.NameOnly {
				taken[s.VIP] = true
				spec.VIPs = append(spec.VIPs, c.vip(m.ForLocalClients(s)))
			}
		}
	}
	spec.VIPs = append(spec.VIPs, c.unusedVIPs(taken)...)
	for _, s := range c.services {
		spec.Restrictions = append(spec.Restrictions, c.restrictions(s)...)
		for _, b := range s.Backends {
			if b.Address == spec.Address {
				spec.TaskPorts = append(spec.TaskPorts, hostPorts(b)...)
			}
		}
	}
	spec.Restrictions = append(spec.Restrictions, c.pendingRestrictions()...)
	spec.Separations, spec.Egress = c.separations(), c.egress()
	return spec
}

// unusedVIPs returns the virtual IPs that a partial map knows to have no service, so that connections are refused.
func (c converter) unusedVIPs(taken map[netip.Addr]bool) (out []cluster.VIP) {
	if c.Scope == nil {
		return nil
	}
	for _, k := range c.Scope.Keys {
		if kind, value := k.Split(); kind == netmap.KindAddress {
			if ip, err := netip.ParseAddr(value); err == nil && c.Ranges.IsVIP(ip) && !taken[ip] && c.usableVIP(ip) {
				out = append(out, cluster.VIP{Address: ip})
			}
		}
	}
	return out
}

func isLiteral(s *netmap.Service) bool { return s.Name == s.VIP.String() }

func contains(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// hidden reports whether a cluster address is unreachable because it overlaps a local network, whose route takes
// precedence.
func (c converter) hidden(a netip.Addr) bool { return contains(c.clashes, a) && c.Ranges.Contains(a) }

// usableVIP reports whether an address may be used as a virtual IP. It rejects task, loopback and link-local addresses,
// so that a VIP label cannot intercept their traffic.
func (c converter) usableVIP(a netip.Addr) bool {
	return a.Is4() && a.IsGlobalUnicast() && !contains(c.Ranges.Tasks, a) && !c.hidden(a)
}

// reachable reports whether packets from this node can get to a backend.
func (c converter) reachable(b netmap.Backend) bool {
	return b.Address.Is4() && b.Address.IsGlobalUnicast() && !c.Unreachable[b.Node] && !c.hidden(b.Address)
}

// rank orders backends by preference.
type rank int

const (
	sameSite rank = iota
	otherSite
	spare
)

// rank returns the rank of a service's backends on a node, whose entry n may be nil.
func (c *converter) rank(s *netmap.Service, id netmap.NodeID, n *netmap.Node) rank {
	switch {
	case n != nil && n.Site == c.site, c.sharesNode:
		return sameSite
	case c.IsSpare(s.Name, id):
		return spare
	}
	return otherSite
}

// candidates collects the backends that have the best rank.
type candidates[T any] struct {
	best []T
	rank rank
}

func (c *candidates[T]) add(backend T, r rank) {
	if len(c.best) == 0 || r < c.rank {
		c.best = c.best[:0]
		c.rank = r
	}
	if r == c.rank {
		c.best = append(c.best, backend)
	}
}

func (c converter) vip(s *netmap.Service) cluster.VIP {
	v := cluster.VIP{Address: s.VIP}
	var order []cluster.Port
	var others candidates[netip.Addr]
	ports := map[cluster.Port]*candidates[netip.AddrPort]{}
	usable := s.UsableState()
	for i := range s.Backends {
		b, remaining := &s.Backends[i], len(s.Backends)-i
		node := c.Nodes[b.Node]
		reachable, rank := c.reachable(*b), c.rank(s, b.Node, node)
		ready := reachable && b.State == usable
		for _, p := range b.Ports {
			if p.Virtual == 0 || p.Target == 0 {
				continue
			}
			port := cluster.Port{Protocol: p.Protocol, Number: p.Virtual}
			target := netip.AddrPortFrom(b.Address, p.Target)
			if ports[port] == nil {
				ports[port], order = &candidates[netip.AddrPort]{}, append(order, port)
			}
			if ready {
				ports[port].add(target, rank)
			}
			if reachable && p.Protocol == "udp" {
				v.UDPBackends = append(slices.Grow(v.UDPBackends, remaining), target)
			}
		}
		// Forward undeclared ports only to nodes in the cluster network. Other nodes do not filter connections, so a
		// client could reach any program on them.
		if s.ID != "" && reachable && (node != nil || c.sharesNode) {
			v.UDPBackends = append(slices.Grow(v.UDPBackends, remaining), netip.AddrPortFrom(b.Address, 0))
			if ready {
				others.best = slices.Grow(others.best, remaining)
				others.add(b.Address, rank)
			}
		}
	}
	v.OtherPorts = others.best
	for _, port := range order {
		// Skip a port that has no usable backends, so that it is forwarded like an undeclared port. During an update,
		// only a new instance that is not ready yet may declare a port that the old instances serve too.
		if backends := ports[port].best; len(backends) > 0 || len(v.OtherPorts) == 0 {
			v.Ports = append(v.Ports, cluster.VIPPort{Port: port, Backends: backends})
		}
	}
	return v
}

// hostPorts returns the host ports through which a backend can be reached on its node.
func hostPorts(b netmap.Backend) (ports []cluster.Port) {
	for _, p := range b.Ports {
		number := p.Target
		if b.Own {
			number = p.Host
		}
		if number != 0 {
			ports = append(ports, cluster.Port{Protocol: p.Protocol, Number: number})
		}
	}
	return ports
}
