package network

import (
	"net/netip"
	"strings"

	"muster/isolate/network/cluster"
	"muster/node/frameworks/placement"
	"muster/node/network/ipam"
	"muster/node/network/rules"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// Kernel is the part of *cluster.Network that a node uses.
type Kernel interface {
	rules.Kernel
	Flows() ([]cluster.Flow, error)
	ResetConnections(namespaces []string, match func(cluster.Flow) bool) error
	ContainerAddress(container string) (address, gateway netip.Addr)
}

// newRules returns the component that applies the network map to the kernel, or nil if the cluster network is off.
func (f *Feature) newRules() *rules.Updater {
	if f.cfg.Machine.Kernel == nil {
		return nil
	}
	cfg := rules.Config{
		Kernel: f.cfg.Machine.Kernel, Maps: f.Local, Unreachable: f.paths.Unreachable, Containers: f.outermostContainers,
		Tasks: f.localTasks, HasAddress: f.hasClusterAddress, Dir: f.cfg.Node.ClusterNetworkDir(), Log: f.cfg.Log,
		IPv6: f.cfg.Node.ContainerIPv6,
	}
	if !f.cfg.Node.NoPublishedPorts {
		cfg.Forwards = forwarderConfig(f.cfg.Node).Forwards
	}
	return rules.New(cfg)
}

func (f *Feature) hasClusterAddress(container string) bool {
	if f.cfg.Machine.Kernel == nil {
		return false
	}
	address, _ := f.cfg.Machine.Kernel.ContainerAddress(container)
	return address.IsValid()
}

// RemoveRules removes the tunnel device, its routes and its rules from the machine.
func (f *Feature) RemoveRules() error {
	if f.cfg.Machine.Kernel == nil {
		return nil
	}
	return cluster.Remove(f.cfg.Node.NetworkDir())
}

// outermostContainers returns the top-level container ID of each running service task. The result is keyed by both task
// ID and instance ID, because the network map lists pods by instance ID.
func (f *Feature) outermostContainers() map[string]string {
	containers := map[string]string{}
	for _, t := range f.cfg.Agent.State().Tasks {
		task := tenant.BackendID(t.Framework, t.Task.GetTaskId().GetValue())
		if outermost, _, _ := strings.Cut(t.ContainerID, "."); t.Running &&
			(t.Framework.GetPrincipal() == acl.BuiltInPrincipal || acl.GroupOf(t.Framework) != "") {
			containers[task], containers[placement.InstanceOfTask(task)] = outermost, outermost
		}
	}
	return containers
}

// reportNeeds adds the number of address blocks that the node needs to the report r. It returns a channel that is
// closed when the node's needs change.
func (f *Feature) reportNeeds(r *ipam.Report) <-chan struct{} {
	needs, changed := f.cfg.Machine.Kernel.Requirements()
	r.Needs, r.Routes = min(needs.Blocks, ipam.MaxBlocks), rules.Summarize(needs.Routed, ipam.MaxRoutes)
	return changed
}
