package rules

import (
	"net/netip"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// restrictions returns the packet filter rules that enforce a service's AllowFrom list. They cover the service's tasks
// at the local site.
func (c converter) restrictions(s *netmap.Service) (out []cluster.Restriction) {
	atSite := func(b netmap.Backend) bool { return c.UsesMachineAddress(b.Node) }
	if len(s.AllowFrom) == 0 || !slices.ContainsFunc(s.Backends, atSite) {
		return nil
	}
	sources := c.allowedSources(s)
	localSources := slices.DeleteFunc(slices.Clone(sources), func(a netip.Addr) bool {
		return !contains(c.Local().Blocks, a)
	})
	for _, b := range s.Backends {
		switch {
		case b.Node == c.Self && b.Own:
			out = append(out, cluster.Restriction{Address: b.Address, Sources: sources, Exceptions: c.exceptions(s, b)})
		case b.Node == c.Self && b.Address.Is4():
			out = append(out, cluster.Restriction{
				Address: b.Address, Sources: sources, Ports: hostPorts(b), Container: c.Containers[b.Task],
				Exceptions: c.exceptions(s, b),
			})
		case b.Node != c.Self && atSite(b) && len(localSources) > 0:
			// The backend's node accepts all connections from this machine's address if an allowed client runs here.
			// This node must therefore block its other tasks itself.
			if machine, ports := c.Nodes[b.Node].Machine, hostPorts(b); machine.Is4() && len(ports) > 0 {
				out = append(out, cluster.Restriction{
					Remote: true, Address: machine, Sources: localSources, Ports: ports,
				})
			}
		}
	}
	return out
}

// allowedSources returns the sorted source addresses of the clients that may connect to a service. The service's own
// tasks are always included. Tasks that are not ready yet are included too, because they may need the service in order
// to become ready.
func (c converter) allowedSources(s *netmap.Service) (sources []netip.Addr) {
	// A client at the same site can also connect to a host port directly. Its source address is then the address of its
	// machine.
	addMachine := func(id netmap.NodeID) {
		if id != c.Self && c.UsesMachineAddress(id) {
			sources = append(sources, c.Nodes[id].Machine)
		}
	}
	for _, client := range c.services {
		if client != s && !s.AdmitsMember(client.ID, client.Compose) {
			continue
		}
		for _, b := range client.Backends {
			sources = append(sources, b.Address)
			addMachine(b.Node)
		}
	}
	for _, t := range c.starting {
		if s.AdmitsMember(t.Path, t.Compose) {
			sources = append(sources, t.Address)
		}
	}
	if len(s.Routes) > 0 {
		for id, n := range c.Nodes {
			if n.Ingress && !n.Confined {
				sources = append(sources, n.Address())
				addMachine(id)
			}
		}
	}
	sources = slices.DeleteFunc(sources, func(a netip.Addr) bool { return !a.Is4() })
	slices.SortFunc(sources, netip.Addr.Compare)
	return slices.Compact(sources)
}

// exceptions returns the ports of a local backend that are open to further clients. Any confined node can claim to run
// the ingress, so it gets only the exposed ports. A published port is open to the nodes that relay it, or to all clients
// if every node does.
func (c converter) exceptions(s *netmap.Service, b netmap.Backend) (out []cluster.Exception) {
	for _, r := range s.Routes {
		port := cluster.Port{Protocol: "tcp", Number: b.RoutePort(r)}
		for _, proxy := range c.confinedIngress {
			out = append(out, cluster.Exception{Port: port, Source: proxy})
		}
	}
	relays := map[string][]netip.Addr{} // by selector
	for _, p := range s.Published {
		if p.Local {
			continue
		}
		port := cluster.Port{Protocol: "tcp", Number: p.Target}
		if p.UDP {
			port.Protocol = "udp"
		}
		declares := func(d netmap.Port) bool { return d.Protocol == port.Protocol && d.Virtual == p.Target }
		if i := slices.IndexFunc(b.Ports, declares); i >= 0 {
			port.Number = b.Ports[i].Target
		} else if !b.Own {
			continue // this port of the node may belong to another task
		}
		if p.Selector == "" {
			out = append(out, cluster.Exception{Port: port})
			continue
		}
		if relays[p.Selector] == nil {
			relays[p.Selector] = c.relayAddresses(p.Selector)
		}
		for _, relay := range relays[p.Selector] {
			out = append(out, cluster.Exception{Port: port, Source: relay})
		}
	}
	return out
}

// relayAddresses returns the sorted addresses of the other nodes that open the ports with a selector. It includes the
// nodes that are known only from their signed entries, so that published ports work without a voter.
func (c converter) relayAddresses(selector string) []netip.Addr {
	all := []netip.Addr{}
	for id, n := range c.Nodes {
		_, presented := c.Presented[id]
		if id != c.Self && (presented || slices.Contains(n.Selectors, selector)) {
			all = append(all, n.Address())
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// confinedIngress returns the sorted addresses of the confined nodes that claim to run the ingress proxy.
func confinedIngress(m *netmap.Map) (out []netip.Addr) {
	for _, n := range m.Nodes {
		if n.Ingress && n.Confined {
			out = append(out, n.Address())
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}
