package backends

import (
	"net/netip"
	"slices"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
)

// addKubernetes adds the Services of Kubernetes clusters. Each replaces a VIP label with its name, so that no framework
// can add backends to it. A service keeps its ports and hosts; the cluster's controller reports such a conflict.
func (b *builder) addKubernetes(in Input) {
	if len(in.Kubernetes) == 0 {
		return
	}
	claims, tasks := exposed.Claims{}, map[netip.Addr]bool{}
	for _, s := range b.services {
		claims.Add(s.ID, s.Published, s.Routes)
		for _, backend := range s.Backends {
			tasks[backend.Address] = true
		}
	}
	for _, k := range in.Kubernetes {
		s := &netmap.Service{
			Name: k.Name, Kubernetes: true,
			Published: slices.DeleteFunc(slices.Clone(k.Published), func(p route.Published) bool { return claims.PortOwner(p) != "" }),
			Routes:    slices.DeleteFunc(slices.Clone(k.Routes), claims.HasRoute),
		}
		for _, e := range k.Endpoints {
			if host := in.Hosts[e.Agent]; !host.Unreachable && host.mayHavePod(e.Address) && !tasks[e.Address] {
				s.Backends = append(s.Backends, podBackend(e, host))
			}
		}
		b.services[k.Name] = s
	}
}

// mayHavePod keeps a kubelet from directing traffic to another machine, or to its own machine's programs.
func (h Host) mayHavePod(ip netip.Addr) bool {
	return ip != h.Address && slices.ContainsFunc(h.Blocks, func(b netip.Prefix) bool { return b.Contains(ip) })
}

func podBackend(e exposed.Endpoint, host Host) netmap.Backend {
	b := netmap.Backend{Task: e.Pod, Node: host.Node, State: netmap.Ready, Address: e.Address, Own: true}
	if e.Draining {
		b.State = netmap.Draining
	}
	for _, p := range e.Ports {
		b.Ports = append(b.Ports, netmap.Port{Protocol: p.Protocol, Virtual: p.Virtual, Target: p.Target})
	}
	return b
}
