package kubernetes

import (
	"fmt"
	"maps"
	"slices"
)

// ObserveMachines sets the host names of the available agents that may run a node, by agent ID. Without this list, the
// scheduler would have to receive offers all the time to notice a new machine.
func (s *Scheduler) ObserveMachines(hosts map[string]string) { s.machines = hosts }

// machinesWithoutNode returns sorted agent IDs.
func (s *Scheduler) machinesWithoutNode() []string {
	without := maps.Clone(s.machines)
	for _, n := range s.nodes {
		delete(without, n.Agent)
	}
	return slices.Sorted(maps.Keys(without))
}

// startNodesOnAllMachines implements spec.Cluster.AllMachines.
func (s *Scheduler) startNodesOnAllMachines() {
	missing := s.machinesWithoutNode()
	if len(missing) == 0 {
		return
	}
	for _, id := range missing {
		s.wantOffers("cover", id)
	}
	for _, n := range s.vacancies() {
		if s.machines[n.Agent] != "" {
			s.launchNode(n)
		}
	}
}

// growing reports whether a cluster with a node on every machine is about to get another ready node.
func (s *Scheduler) growing() bool {
	return s.cluster.AllMachines && slices.ContainsFunc(sorted(s.nodes), func(n *node) bool {
		return n.active() && n.readyAt.IsZero() && s.failures[n.Agent] == nil && s.now.Sub(n.seenAt) < startTimeout
	})
}

// machineWarnings reports the machines whose node cannot be launched.
func (s *Scheduler) machineWarnings() (warnings []string) {
	for _, id := range s.machinesWithoutNode() {
		if s.age("offers to cover", id) >= provisionTimeout && s.failures[id] == nil {
			warnings = append(warnings, fmt.Sprintf("machine %s has no node: %s", s.machines[id], s.shortage(nodeOverhead)))
		}
	}
	for _, n := range sorted(s.nodes) {
		if s.age("stopped", n.ID) < startTimeout {
			continue
		}
		reason := "its machine is unavailable or not eligible; `kubectl delete node " + n.Name + "` removes it"
		if s.machines[n.Agent] != "" {
			reason = s.shortage(nodeOverhead)
		}
		warnings = append(warnings, "node "+n.Name+" is waiting to restart: "+reason)
	}
	for _, o := range sorted(s.nodeObjects) {
		if s.age("unknown", o.Name) >= startTimeout {
			warnings = append(warnings, fmt.Sprintf("node %s is waiting to restart: no machine with that name offers %s; "+
				"`kubectl delete node %[1]s` removes it", o.Name, nodeOverhead))
		}
	}
	return warnings
}
