package backends

import (
	"fmt"
	"net/netip"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/node/network/replica"
)

// addKubernetes adds the Services of Kubernetes clusters. Each replaces a VIP label with its name, so that no framework
// can add backends to it. A service keeps its ports and hosts; the cluster's controller reports such a conflict.
func addKubernetes(all map[string]*netmap.Service, kubernetes []exposed.Service) {
	if len(kubernetes) == 0 {
		return
	}
	claims := exposed.Claims{}
	for _, s := range all {
		claims.Add(s.ID, s.Published, s.Routes)
	}
	for _, k := range kubernetes {
		all[k.Name] = &netmap.Service{
			Name: k.Name, ID: k.Path, Kubernetes: true,
			Published: slices.DeleteFunc(slices.Clone(k.Published), func(p route.Published) bool { return claims.PortOwner(p) != "" }),
			Routes:    slices.DeleteFunc(slices.Clone(k.Routes), claims.HasRoute),
		}
		if s, found := kubernetesSelector(k); found {
			for i := range all[k.Name].Published {
				all[k.Name].Published[i].Selector = s.Key()
			}
		}
	}
}

// kubernetesSelector returns false if a Service has no ports, or opens them on all nodes.
func kubernetesSelector(k exposed.Service) (placement.Selector, bool) {
	return placement.Selector{Pools: k.Pools}, len(k.Pools) > 0 && len(k.Published) > 0
}

// setPods replaces the endpoints of all Kubernetes Services.
func (t *Tracker) setPods(kubernetes []exposed.Service) {
	next := map[string]*[]exposed.Endpoint{}
	for _, k := range kubernetes {
		next[k.Name] = &k.Endpoints
	}
	for name, endpoints := range replica.CompareValues(t.endpoints, next) {
		service := owner{podSource, name}
		t.removeSources(service)
		if endpoints == nil {
			continue
		}
		for i, e := range *endpoints {
			t.addSource(&source{owner: service, id: fmt.Sprintf("%08d", i), agent: e.Agent, pod: &e})
		}
	}
	t.endpoints = next
}

func (t *Tracker) derivePod(s *source) (o output) {
	if host := t.hosts[s.agent]; !host.Unreachable && host.mayHavePod(s.pod.Address) && t.taskAddresses[s.pod.Address] == 0 {
		o.backends = []namedBackend{{s.owner.name, podBackend(*s.pod, host)}}
	}
	return o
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
