package rules

import (
	"net/netip"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// Blocks reports whether a TCP connection from the local node may reach a task that does not admit client, which is
// the path of a service or job. local means that the address is one of the local machine's.
func Blocks(m *netmap.Map, client string, to netip.AddrPort, local bool) bool {
	if !m.Covers(ListenerKeys(m, to.Addr(), local)...) {
		return true
	}
	workloads := m.Workloads()
	i := slices.IndexFunc(workloads, func(s *netmap.Service) bool { return s.VIP == to.Addr() })
	if i < 0 {
		return blocksAddress(m, workloads, client, to, local)
	}
	return !workloads[i].Admits(client) || slices.ContainsFunc(workloads[i].Backends, func(b netmap.Backend) bool {
		port := to.Port() // an undeclared port is forwarded unchanged
		for _, p := range b.Ports {
			if p.Protocol == "tcp" && p.Virtual == to.Port() {
				port = p.Target
			}
		}
		return blocksAddress(m, workloads, client, netip.AddrPortFrom(b.Address, port), false)
	})
}

// ListenerKeys returns the keys that a partial map must cover before Blocks can allow a connection to ip. For a virtual
// IP, the result changes once the map has the service.
func ListenerKeys(m *netmap.Map, ip netip.Addr, local bool) (keys []netmap.Key) {
	if m.Scope == nil {
		return nil
	}
	for _, s := range m.Services {
		if s.VIP == ip && m.Coverage(s.Name) != netmap.NameOnly {
			for _, b := range s.Backends {
				if !hasListeners(m, b.Address) {
					keys = append(keys, netmap.TasksKey(b.Address))
				}
			}
			return keys
		}
	}
	switch {
	case m.Ranges.IsVIP(ip):
		return []netmap.Key{m.Ranges.AddressKey(ip)}
	case local || hasListeners(m, ip):
		return nil
	}
	return []netmap.Key{netmap.TasksKey(ip)}
}

// hasListeners reports whether a partial map has all tasks at an address without a request.
func hasListeners(m *netmap.Map, ip netip.Addr) bool {
	for id, n := range m.Nodes {
		if contains(n.Blocks, ip) {
			return id == m.Self || m.SameSite(id) && m.HasWholeSite()
		}
	}
	return !m.Ranges.Contains(ip) && m.HasWholeSite()
}

// blocksAddress is Blocks for an address that is not a virtual IP.
func blocksAddress(m *netmap.Map, workloads []*netmap.Service, client string, to netip.AddrPort, local bool) bool {
	// A task in the host's network can listen on any port that no other task declares.
	mayListen, declared := false, false
	for _, s := range workloads {
		if s.Kubernetes {
			continue // the map does not show which clients a pod admits
		}
		admitted := s.Admits(client)
		for _, b := range s.Backends {
			n := m.Nodes[b.Node]
			if n == nil {
				continue // nodes outside the cluster network enforce nothing
			}
			atNode := local && b.Node == m.Self || to.Addr() == n.Address() ||
				to.Addr() == n.Machine && m.UsesMachineAddress(b.Node)
			listens := b.Own && b.Address == to.Addr() ||
				atNode && slices.Contains(hostPorts(b), cluster.Port{Protocol: "tcp", Number: to.Port()})
			if listens && !admitted {
				return true
			}
			declared, mayListen = declared || listens, mayListen || atNode && !b.Own && !admitted
		}
	}
	// A container that the map does not list may have just started, or be a Kubernetes pod with a NetworkPolicy.
	return !declared && (mayListen || isLocalContainer(m, to.Addr()))
}

func isLocalContainer(m *netmap.Map, ip netip.Addr) bool {
	n := m.Local()
	return n != nil && ip != n.Address() && slices.ContainsFunc(n.Blocks, func(b netip.Prefix) bool { return b.Contains(ip) })
}
