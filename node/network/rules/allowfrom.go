package rules

import (
	"net/netip"
	"slices"
	"strings"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// restrictions returns the packet filter rules that enforce a service's AllowFrom list. They cover the service's tasks
// at the local site.
func (c converter) restrictions(s *netmap.Service) (out []cluster.Restriction) {
	atSite := func(b netmap.Backend) bool { return c.SameSite(b.Node) }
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
			out = append(out, cluster.Restriction{Address: b.Address, Sources: sources})
		case b.Node == c.Self && b.Address.Is4():
			out = append(out, cluster.Restriction{
				Address: b.Address, Sources: sources, Ports: hostPorts(b), Container: c.Containers[b.Task],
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
		if id != c.Self && c.SameSite(id) {
			sources = append(sources, c.Nodes[id].Machine)
		}
	}
	for _, client := range c.services {
		matches := func(allowed string) bool { return within(client.ID, allowed) }
		if client != s && (client.ID == "" || !slices.ContainsFunc(s.AllowFrom, matches)) {
			continue
		}
		for _, b := range client.Backends {
			sources = append(sources, b.Address)
			addMachine(b.Node)
		}
	}
	if len(s.Routes) > 0 {
		for id, n := range c.Nodes {
			if n.Ingress {
				sources = append(sources, n.Address())
				addMachine(id)
			}
		}
	}
	sources = slices.DeleteFunc(sources, func(a netip.Addr) bool { return !a.Is4() })
	slices.SortFunc(sources, netip.Addr.Compare)
	return slices.Compact(sources)
}

// within reports whether a service ID matches an AllowFrom entry. It matches if it equals the entry or lies in the
// group that the entry names.
func within(id, allowed string) bool {
	rest, ok := strings.CutPrefix(id, strings.TrimSuffix(allowed, "/"))
	return ok && (rest == "" || rest[0] == '/')
}
