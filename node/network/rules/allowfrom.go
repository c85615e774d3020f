package rules

import (
	"net/netip"
	"slices"
	"strings"

	"muster/isolate/network/cluster"
	"muster/node/network/netmap"
)

// restrictions returns a Restriction for each local task of a service that has an AllowFrom list.
func (c converter) restrictions(s *netmap.Service) (out []cluster.Restriction) {
	if len(s.AllowFrom) == 0 {
		return nil
	}
	var sources []netip.Addr
	for _, b := range s.Backends {
		if b.Node != c.Self || !b.Address.Is4() {
			continue
		}
		if sources == nil {
			sources = c.allowedSources(s)
		}
		r := cluster.Restriction{Address: b.Address, Sources: sources}
		if !b.Own {
			r.Ports, r.Container = targetPorts(b), c.Containers[b.Task]
		}
		out = append(out, r)
	}
	return out
}

// allowedSources returns the addresses from which the allowed clients of a service connect, sorted. The service's own
// tasks are always allowed, and so are tasks in every state, because a task may need the service to become ready.
func (c converter) allowedSources(s *netmap.Service) (sources []netip.Addr) {
	// A client at this site can also use a host port of this machine, and then has its own machine's address.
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

// within reports whether id is the service or group with the ID allowed, or is inside that group.
func within(id, allowed string) bool {
	rest, ok := strings.CutPrefix(id, strings.TrimSuffix(allowed, "/"))
	return ok && (rest == "" || rest[0] == '/')
}
