package rules

import (
	"maps"
	"net/netip"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// separations returns the rules that keep each local Compose container within its networks, and redirect it.
func (c converter) separations() (out []cluster.Separation) {
	members, redirects := c.composeContainers(), map[string][]redirect{}
	addresses := slices.SortedFunc(maps.Keys(members), netip.Addr.Compare)
	for _, address := range addresses {
		if !contains(c.Local().Blocks, address) {
			continue
		}
		own := members[address]
		s := cluster.Separation{Address: address, Internal: own.Internal, Disconnected: own.Disconnected()}
		s.Enclosed = own.Enclosed()
		for _, peer := range addresses {
			if peer != address && own.SeparatedFrom(members[peer]) {
				s.Peers = append(s.Peers, peer)
			} else if s.Enclosed && len(own.SharedNetworks(members[peer])) > 0 {
				s.Neighbors = append(s.Neighbors, peer)
			}
		}
		s.Redirects = c.fixedAddresses(own)
		if _, done := redirects[own.Group]; !done {
			redirects[own.Group] = c.formerAddresses(own.Group)
		}
		for _, r := range redirects[own.Group] {
			if own.Resolves(r.server) {
				s.Redirects[r.from] = r.to
			}
		}
		out = append(out, s)
	}
	return out
}

// fixedAddresses returns the destination for each fixed address in a container's project and networks.
func (c converter) fixedAddresses(client *netmap.Compose) map[netip.Addr]netip.Addr {
	out := map[netip.Addr]netip.Addr{}
	for _, s := range c.services {
		if s.Name == "" || s.Compose == nil || s.Compose.Group != client.Group || !s.IsComposeService() {
			continue
		}
		var to netip.Addr // refuses the connection, which would otherwise leave the node
		for _, b := range s.Backends {
			if b.Own && (!to.IsValid() || b.State == netmap.Ready) {
				to = b.Address
			}
		}
		for _, network := range client.SharedNetworks(s.Compose) {
			if fixed, ok := s.Compose.Addresses[network]; ok && !c.Ranges.Contains(fixed) {
				out[fixed] = to
			}
		}
	}
	return out
}

// composeContainers returns the known containers of Compose projects, by address.
func (c converter) composeContainers() map[netip.Addr]*netmap.Compose {
	members := map[netip.Addr]*netmap.Compose{}
	add := func(b netmap.Backend, compose *netmap.Compose) {
		if b.Own && compose != nil { // other tasks share their address
			members[b.Address] = compose
		}
	}
	for _, s := range c.services {
		for _, b := range s.Backends {
			add(b, s.Compose)
		}
	}
	for _, t := range c.JobTasks {
		add(t.Backend, t.Compose)
	}
	for _, t := range c.Tasks {
		if compose := pendingNetworks(c.Map, t); compose != nil {
			members[t.Address] = compose
		}
	}
	return members
}

// pendingNetworks returns the Compose networks of a local task whose address is not in the map yet, or else nil.
func pendingNetworks(m *netmap.Map, t LocalTask) *netmap.Compose {
	listed := func(b netmap.Backend) bool { return b.Task == t.Backend && b.Address == t.Address }
	if job := m.JobTasks[t.Backend]; !t.Address.IsValid() || job != nil && listed(job.Backend) {
		return nil
	}
	if s := m.Services[netmap.ServiceName(t.Path)]; s != nil && !t.Job {
		if slices.ContainsFunc(s.Backends, listed) {
			return nil
		}
		if s.Compose.HasNetworks() { // a task keeps the labels that it was launched with
			return s.Compose
		}
	}
	return t.Compose
}
