package network

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/offers/mesos"
	"muster/offers/view"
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

// closeHeldNodePorts adds the node ports that tasks hold to their nodes' ClosedPorts, and returns an error for each port.
func closeHeldNodePorts(m, previous *netmap.Map, v *view.View) (problems []error) {
	ports := nodePorts(m)
	if len(ports) == 0 {
		return nil
	}
	held, earlier, holders := heldPorts(v), nodePorts(previous), map[uint16]string{}
	for id, n := range m.Nodes {
		// While an agent's tasks are unknown, only the ports that were already open there stay open.
		unknown, old := n.Agent != "" && v.Agent(n.Agent) == nil, previous.Nodes[id]
		for port := range ports {
			if hasPort(held[n.Agent], uint64(port)) {
				n.ClosedPorts, holders[port] = append(n.ClosedPorts, port), max(holders[port], n.Name)
			} else if unknown && (earlier[port] == "" || old == nil || slices.Contains(old.ClosedPorts, port)) {
				n.ClosedPorts = append(n.ClosedPorts, port)
			}
		}
		slices.Sort(n.ClosedPorts)
		n.ClosedPorts = slices.Compact(n.ClosedPorts)
	}
	for _, port := range slices.Sorted(maps.Keys(holders)) {
		problems = append(problems, fmt.Errorf("node port %d of %s is closed on the nodes where a task has this host port, "+
			"such as %s: choose another nodePort", port, ports[port], holders[port]))
	}
	return problems
}

// heldPorts returns the port resources of tasks and executors, by agent ID.
func heldPorts(v *view.View) map[string][]*mesos.Resource {
	held := map[string][]*mesos.Resource{}
	add := func(agent *mesos.AgentID, resources []*mesos.Resource) {
		for _, r := range resources {
			if isPorts(r) {
				held[agent.GetValue()] = append(held[agent.GetValue()], r)
			}
		}
	}
	for _, t := range v.Tasks() {
		if !t.GetState().Terminal() {
			add(t.GetAgentId(), t.GetResources())
		}
	}
	for _, e := range v.Executors() {
		add(e.GetAgentId(), e.GetExecutorInfo().GetResources())
	}
	return held
}

// awaitNodePorts waits until the forwarder has closed the node ports among a task's resources.
func awaitNodePorts(resources []*mesos.Resource, m *netmap.Map, isOpen func(port uint16) bool) error {
	if !slices.ContainsFunc(resources, isPorts) {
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
