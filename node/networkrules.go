package node

import (
	"strings"

	"muster/isolate/network/cluster"
	"muster/node/frameworks/placement"
	"muster/node/network/ipam"
	"muster/node/network/rules"
	"muster/offers/acl"
)

// newRules returns the component that applies the network map to the kernel, or nil if the cluster network is off.
func (n *Node) newRules(c *clusterNetwork) *rules.Updater {
	if n.machine.Kernel == nil {
		return nil
	}
	return rules.New(rules.Config{
		Kernel: n.machine.Kernel, Maps: c.local, Unreachable: c.paths.Unreachable, Containers: n.outermostContainers,
		Log: n.log,
	})
}

// removeRules removes the tunnel device, its routes and its rules from the machine.
func (n *Node) removeRules() error {
	if n.machine.Kernel == nil {
		return nil
	}
	return cluster.Remove(n.cfg.NetworkDir())
}

// outermostContainers returns the top-level container ID of each running service task. The result is keyed by both task
// ID and instance ID, because the network map lists pods by instance ID.
func (n *Node) outermostContainers() map[string]string {
	containers := map[string]string{}
	for _, t := range n.agent.State().Tasks {
		task := t.Task.GetTaskId().GetValue()
		if outermost, _, _ := strings.Cut(t.ContainerID, "."); t.Running && t.Framework.GetPrincipal() == acl.Services {
			containers[task], containers[placement.InstanceOfTask(task)] = outermost, outermost
		}
	}
	return containers
}

// reportNeeds adds the number of address blocks that the node needs to the report r. It returns a channel that is
// closed when the node's needs change.
func (n *Node) reportNeeds(r *ipam.Report) <-chan struct{} {
	needs, changed := n.machine.Kernel.Needs()
	r.Needs, r.Routes = min(needs.Blocks, ipam.MaxBlocks), rules.Summarize(needs.Routed, ipam.MaxRoutes)
	return changed
}
