package network

import (
	"cmp"
	"fmt"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// A tenant that listens on a port which a node offers can block the task that gets this port, or receive its traffic.
// The scheduler rejects the ports of trusted nodes. What a confined node offers may affect only that node.

// closeOfferedPorts sets the ClosedPorts of the confined nodes, and returns an error for each such port.
func (b *builder) closeOfferedPorts(m *netmap.Map) []error {
	listeners := listeningServices(m)
	if len(listeners) == 0 {
		return nil
	}
	var agents []*registry.Agent
	b.cluster.Terms.Read(func(s *registry.State) {
		if s.Secured() {
			agents = s.Agents()
		}
	})
	tenants := tenant.NewDirectory(b.groups, b.grants)
	listeners = slices.DeleteFunc(listeners, func(l listener) bool {
		return m.Services[l.service] == nil && tenants.Owner(l.service) == ""
	})
	return closePorts(m, listeners, agents)
}

type listener struct {
	service string // the ID, or the name of a Kubernetes Service in the map
	port    uint16
}

// listeningServices omits the system ports, which only an admin can choose.
func listeningServices(m *netmap.Map) (all []listener) {
	for _, s := range m.Services {
		for _, p := range s.Published {
			if !s.Kubernetes || !exposed.IsNodePort(p.Port) { // see closeHeldNodePorts
				all = append(all, listener{cmp.Or(s.ID, s.Name), p.Port})
			}
		}
		for _, r := range s.Routes {
			all = append(all, listener{s.ID, r.Listen})
		}
	}
	return slices.DeleteFunc(all, func(l listener) bool { return placement.IsSystemPort(int(l.port)) })
}

func closePorts(m *netmap.Map, listeners []listener, agents []*registry.Agent) (problems []error) {
	reported := map[listener]bool{}
	for _, a := range agents {
		n := m.Nodes[netmap.NodeID(a.GetPeerId())]
		if n == nil || !n.Confined || n.Agent != a.GetInfo().GetId().GetValue() {
			continue
		}
		var closed []uint16
		for _, l := range listeners {
			if !hasPort(a.GetInfo().GetResources(), uint64(l.port)) {
				continue
			}
			if closed = append(closed, l.port); !reported[l] {
				reported[l] = true
				problems = append(problems, fmt.Errorf("port %d of %s is closed on the nodes that offer it to tasks, "+
					"such as %s: choose another port, or change their setting resources", l.port, l.service, n.Name))
			}
		}
		slices.Sort(closed)
		n.ClosedPorts = slices.Compact(closed)
	}
	return problems
}

func isPorts(r *mesos.Resource) bool { return r.GetName() == "ports" }

func hasPort(resources []*mesos.Resource, port uint64) bool {
	contains := func(r *mesos.Value_Range) bool { return r.GetBegin() <= port && port <= r.GetEnd() }
	return slices.ContainsFunc(resources, func(r *mesos.Resource) bool {
		return isPorts(r) && slices.ContainsFunc(r.GetRanges().GetRange(), contains)
	})
}
