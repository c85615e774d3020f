package rules

import (
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap"
)

// replicaID identifies the successive containers of one instance.
type replicaID struct {
	Service string `json:"service"` // as in netmap.Service.Name
	Index   int    `json:"index"`
}

// addressHistory holds the addresses that local containers may have resolved and cached, by the group of those clients.
// A value is never modified.
type addressHistory map[string]map[netip.Addr]replicaID

// next returns the history after a version of the map. It omits the projects that no longer have local containers.
func (h addressHistory) next(m *netmap.Map, tasks []LocalTask) addressHistory {
	if m.Local() == nil {
		return h
	}
	next := addressHistory{}
	for group, clients := range composeClients(m, tasks) {
		seen := map[netip.Addr]replicaID{}
		maps.Copy(seen, h[group])
		for _, t := range m.JobTasks {
			if t.Compose != nil && t.Compose.Group == group {
				delete(seen, t.Address)
			}
		}
		for _, s := range m.Services {
			if !slices.ContainsFunc(clients, func(c *netmap.Compose) bool { return c.Resolves(s.Compose) }) {
				continue
			}
			for _, b := range s.Backends {
				if b.Own && b.Index != nil {
					seen[b.Address] = replicaID{s.Name, *b.Index}
				}
			}
		}
		next[group] = seen
	}
	return next
}

// composeClients returns the local services and jobs of Compose projects, by group. The map lacks new tasks,
// and the list of tasks is empty until the agent has recovered.
func composeClients(m *netmap.Map, tasks []LocalTask) map[string][]*netmap.Compose {
	clients := map[string][]*netmap.Compose{}
	add := func(c *netmap.Compose) {
		if c != nil {
			clients[c.Group] = append(clients[c.Group], c)
		}
	}
	isLocal := func(b netmap.Backend) bool { return b.Node == m.Self }
	for _, s := range m.Services {
		if slices.ContainsFunc(s.Backends, isLocal) {
			add(s.Compose)
		}
	}
	for _, t := range m.JobTasks {
		if isLocal(t.Backend) {
			add(t.Compose)
		}
	}
	for _, t := range tasks {
		add(pendingNetworks(m, t))
	}
	return clients
}

// redirect leads from a replica's former address to its current one. Without one, connections are refused, so that
// the client tries the next replica.
type redirect struct {
	from, to netip.Addr
	server   *netmap.Compose
}

// formerAddresses returns the redirects for the local containers of a project. An address leads only to the same
// replica, because the members of a database cluster identify each other by address.
func (c converter) formerAddresses(group string) (out []redirect) {
	byService := map[string][]netip.Addr{}
	for address, id := range c.history[group] {
		byService[id.Service] = append(byService[id.Service], address)
	}
	for name, addresses := range byService {
		s := c.Services[name]
		if s == nil {
			continue
		}
		s = c.withoutUnreachable(s)
		replicas, states := s.Replicas(), c.containerStates(s)
		for _, from := range addresses {
			current, exists := replicas[c.history[group][from].Index]
			if !exists && len(s.Backends) > 0 && s.Compose != nil && s.Compose.Single {
				current, exists = s.Backends[0], true
			}
			switch state, running := states[from]; {
			case running && (state != netmap.Draining || current.State != netmap.Ready):
			case exists && current.Own:
				out = append(out, redirect{from, current.Address, s.Compose})
			case c.Coverage(name) == netmap.AllBackends:
				out = append(out, redirect{from: from, server: s.Compose})
			}
		}
	}
	return out
}

func (c converter) withoutUnreachable(s *netmap.Service) *netmap.Service {
	if len(c.Unreachable) > 0 {
		s = new(*s)
		s.Backends = slices.DeleteFunc(slices.Clone(s.Backends), func(b netmap.Backend) bool { return c.Unreachable[b.Node] })
	}
	return s
}

// containerStates returns the state at each address of a service, including local containers that the map lacks.
func (c converter) containerStates(s *netmap.Service) map[netip.Addr]netmap.State {
	states := map[netip.Addr]netmap.State{}
	for _, t := range c.Tasks {
		if t.Path == s.ID && !t.Job {
			states[t.Address] = netmap.Unready
		}
	}
	for _, b := range s.Backends {
		states[b.Address] = b.State
	}
	return states
}
