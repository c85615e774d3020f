package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/backends"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// A tenant that listens on a port which a node offers can block the task that gets this port, or receive its traffic.
// The scheduler rejects the ports of trusted nodes. What a confined node offers may affect only that node.

// portPolicy decides the ClosedPorts of nodes, and records why they are closed.
type portPolicy struct {
	listeners                    map[listener]bool // those of tenants and Kubernetes Services
	nodePorts, previousNodePorts map[uint16]string // see nodePorts

	conflicts map[portConflict]map[netmap.NodeID]string // the names of the nodes that have each conflict
}

// portConflict is a reason for closing a port.
type portConflict struct {
	listener
	held bool // a task holds the port; otherwise the node offers it
}

func newPortPolicy(previous *netmap.Map) portPolicy {
	return portPolicy{previousNodePorts: nodePorts(previous), conflicts: map[portConflict]map[netmap.NodeID]string{}}
}

// setServices reads the ports of the services in m, and reports whether they have changed.
func (p *portPolicy) setServices(m *netmap.Map, tenants tenant.Directory) bool {
	old := *p
	p.listeners, p.nodePorts = map[listener]bool{}, nodePorts(m)
	for _, l := range listeningServices(m) {
		if m.Services[l.service] != nil || tenants.Owner(l.service) != "" {
			p.listeners[l] = true
		}
	}
	return !maps.Equal(old.listeners, p.listeners) || !maps.Equal(old.nodePorts, p.nodePorts)
}

type listener struct {
	service string // the ID, or the name of a Kubernetes Service in the map
	port    uint16
	end     uint16 // see route.Published.End; a range is closed as a whole, by its first port
}

// listeningServices omits the system ports, which only an admin can choose.
func listeningServices(m *netmap.Map) (all []listener) {
	for _, s := range m.Services {
		for _, p := range s.Published {
			if !s.Kubernetes || !exposed.IsNodePort(p.Port) { // see closeHeldNodePorts
				all = append(all, listener{cmp.Or(s.ID, s.Name), p.Port, p.End})
			}
		}
		for _, r := range s.Routes {
			all = append(all, listener{service: s.ID, port: r.Listen})
		}
	}
	return slices.DeleteFunc(all, func(l listener) bool { return l.end == 0 && placement.IsSystemPort(int(l.port)) })
}

// closeOfferedPorts closes the ports of listeners that a confined node offers to tasks.
func (p *portPolicy) closeOfferedPorts(id netmap.NodeID, n *netmap.Node, offered []*mesos.Resource) {
	for l := range p.listeners {
		if n.Confined && hasPortBetween(offered, uint64(l.port), uint64(max(l.port, l.end))) {
			p.closePort(id, n, portConflict{listener: l})
		}
	}
}

func (p *portPolicy) closePort(id netmap.NodeID, n *netmap.Node, c portConflict) {
	n.ClosedPorts = append(n.ClosedPorts, c.port)
	if p.conflicts[c] == nil {
		p.conflicts[c] = map[netmap.NodeID]string{}
	}
	p.conflicts[c][id] = n.Name
}

func (p *portPolicy) clearConflicts(id netmap.NodeID) {
	for c, nodes := range p.conflicts {
		delete(nodes, id)
		if len(nodes) == 0 {
			delete(p.conflicts, c)
		}
	}
}

// problems returns a message for each conflict.
func (p *portPolicy) problems() (all []string) {
	for c, nodes := range p.conflicts {
		example := ""
		for _, name := range nodes {
			example = max(example, name)
		}
		if c.held {
			all = append(all, fmt.Sprintf("node port %d of %s is closed on the nodes where a task has this host port, "+
				"such as %s: choose another nodePort", c.port, c.service, example))
		} else {
			all = append(all, fmt.Sprintf("port %d of %s is closed on the nodes that offer it to tasks, "+
				"such as %s: choose another port, or change their setting resources", c.port, c.service, example))
		}
	}
	return all
}

func hasPort(resources []*mesos.Resource, port uint64) bool {
	return hasPortBetween(resources, port, port)
}

func hasPortBetween(resources []*mesos.Resource, first, last uint64) bool {
	contains := func(r *mesos.Value_Range) bool { return r.GetBegin() <= last && first <= r.GetEnd() }
	return slices.ContainsFunc(resources, func(r *mesos.Resource) bool {
		return backends.IsPorts(r) && slices.ContainsFunc(r.GetRanges().GetRange(), contains)
	})
}
