package network

import (
	"fmt"
	"slices"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/backends"
	"muster/offers/mesos"
)

// Kubernetes's node ports overlap the ports that agents offer. On its own node, a task has priority: the leader closes
// the node port there, and the task's command starts once the forwarder has released it.

const (
	nodePortTimeout      = 10 * time.Second
	nodePortPollInterval = 50 * time.Millisecond
)

// nodePorts returns the names of the Kubernetes Services by their published node ports.
func nodePorts(m *netmap.Map) map[uint16]string {
	all := map[uint16]string{}
	for _, s := range m.Services {
		for _, p := range s.Published {
			if s.Kubernetes && exposed.IsNodePort(p.Port) {
				all[p.Port] = max(all[p.Port], s.Name)
			}
		}
	}
	return all
}

// closeHeldNodePorts closes the node ports that a node's tasks hold.
func (p *portPolicy) closeHeldNodePorts(id netmap.NodeID, n *netmap.Node, held []*mesos.Resource) {
	for port, service := range p.nodePorts {
		if hasPort(held, uint64(port)) {
			p.closePort(id, n, portConflict{listener{service: service, port: port}, true})
		}
	}
}

// closeUnconfirmedNodePorts is for a node whose tasks are unknown. Only the ports that were already open there stay open.
func (p *portPolicy) closeUnconfirmedNodePorts(n, old *netmap.Node) {
	for port := range p.nodePorts {
		if p.previousNodePorts[port] == "" || old == nil || slices.Contains(old.ClosedPorts, port) {
			n.ClosedPorts = append(n.ClosedPorts, port)
		}
	}
}

// awaitNodePorts waits until the forwarder has closed the node ports among a task's resources.
func awaitNodePorts(resources []*mesos.Resource, m *netmap.Map, isOpen func(port uint16) bool) error {
	if !slices.ContainsFunc(resources, backends.IsPorts) {
		return nil
	}
	deadline := time.Now().Add(nodePortTimeout)
	for port, service := range nodePorts(m) {
		for hasPort(resources, uint64(port)) && isOpen(port) {
			if time.Now().After(deadline) {
				return fmt.Errorf("the host port %d is still open as a node port of %s", port, service)
			}
			time.Sleep(nodePortPollInterval)
		}
	}
	return nil
}
