package tasks

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/fitness"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// Values of --network. Any other value names a CNI network.
const (
	clusterNetwork = "muster"
	hostNetwork    = definition.HostNetwork
	bridgeNetwork  = definition.BridgeNetwork // the cluster network, with a host port for each --port
)

func (o runOptions) checkServiceNetwork() error {
	if !o.detach || slices.Contains([]string{"", clusterNetwork, hostNetwork, bridgeNetwork}, o.network) {
		return nil
	}
	return fmt.Errorf("invalid --network %q with --detach: expecting %s, %s or %s; use a service file for a CNI network",
		o.network, clusterNetwork, hostNetwork, bridgeNetwork)
}

// taskNetwork returns the network of tasks that do not belong to a service, or "" for the cluster's default.
func (o runOptions) taskNetwork() string {
	if o.network == bridgeNetwork || (o.network == "" && o.image != "") {
		return clusterNetwork
	}
	return o.network
}

// eligibleNodes returns the active nodes that --pool and --node select.
func (o runOptions) eligibleNodes(ctx context.Context, nodes *client.Client) ([]resolve.ActiveNode, error) {
	active, err := resolve.ActiveNodes(ctx, nodes)
	return slices.DeleteFunc(active, func(n resolve.ActiveNode) bool {
		node := placement.NodeOf(n.Agent.GetAgentInfo())
		return !pool.Selector(o.pools).Includes(node.Pool()) || (o.node != "" && node.Agent != o.target.ID)
	}), err
}

// checkNetworkFaults fails if none of the nodes can give a container its own network. The host's network has less
// isolation, so only the user may choose it.
func checkNetworkFaults(eligible []resolve.ActiveNode) error {
	faultOf := func(n resolve.ActiveNode) string { return placement.NodeOf(n.Agent.GetAgentInfo()).NetworkFault() }
	if len(eligible) == 0 || slices.ContainsFunc(eligible, func(n resolve.ActiveNode) bool { return faultOf(n) == "" }) {
		return nil
	}
	return fmt.Errorf("no node can provide the network %s (%s: %s): see `muster status`, or pass --network host to use "+
		"the node's own network", clusterNetwork, eligible[0].Name, faultOf(eligible[0]))
}

func (r *run) lacksNetwork(offer *mesos.Offer) bool {
	return r.o.taskNetwork() == clusterNetwork && fitness.HasNetworkFault(offer.GetAttributes())
}

// checkNetwork applies checkNetworkFaults once, if the user has not chosen the network. It needs a leader.
func (r *run) checkNetwork(ctx context.Context) error {
	if r.o.network != "" || r.networkChecked {
		return nil
	}
	r.networkChecked = true
	eligible, err := r.o.eligibleNodes(ctx, r.nodes)
	if err != nil {
		r.out.note("failed to check whether any node can provide the network %s: %v", clusterNetwork, err)
		return nil
	}
	return checkNetworkFaults(eligible)
}

// serviceNetwork is the network of the service that --detach runs.
type serviceNetwork struct {
	name    string   // clusterNetwork, hostNetwork or bridgeNetwork
	avoided []string // host names of the nodes on which clients could not reach the service's ports
}

// networkOf returns the value of --network that a deployed service has, or "" if there is no such service or value.
func networkOf(deployed *definition.App) string {
	switch {
	case deployed == nil:
		return ""
	case deployed.NetworkMode() != definition.ContainerNetwork:
		return deployed.NetworkMode()
	case placement.UsesOnlyBridge(deployed):
		return clusterNetwork
	}
	return ""
}

// chooseServiceNetwork returns the service's network. A deployed service changes its network only if --network says so,
// because its clients may depend on its host ports.
func (d detachedRun) chooseServiceNetwork() (serviceNetwork, error) {
	current := networkOf(d.deployed)
	if d.o.network != "" {
		if current != "" && current != d.o.network {
			output.Notef(d.cmd, "%s moves from the network %s to %s", d.id, current, d.o.network)
		}
		if d.o.network != clusterNetwork {
			return serviceNetwork{name: d.o.network}, nil
		}
		return d.avoidOutsiders(), nil
	}

	if current == clusterNetwork {
		return d.avoidOutsiders(), nil
	}
	if current != "" {
		if d.o.image != "" || current == bridgeNetwork {
			output.Notef(d.cmd, "%s keeps the network %s, which opens ports on its nodes: --network %s closes them",
				d.id, current, clusterNetwork)
		}
		return serviceNetwork{name: current}, nil
	}
	return d.defaultNetwork()
}

// defaultNetwork returns the network of a new service.
func (d detachedRun) defaultNetwork() (serviceNetwork, error) {
	if d.o.image == "" {
		allowed, err := mayUseHostNetwork(d.cmd, d.nodes)
		if err != nil || allowed {
			return serviceNetwork{name: hostNetwork}, err
		}
	}
	if err := checkNetworkFaults(d.eligible); err != nil {
		return serviceNetwork{}, err
	}

	outsiders := d.outsiders()
	if len(outsiders) > 0 && len(outsiders) == len(d.eligible) {
		output.Notef(d.cmd, "%s gets a host port for each --port, because its nodes are outside the cluster network", d.id)
		return serviceNetwork{name: bridgeNetwork}, nil
	}
	return d.without(outsiders), nil
}

func (d detachedRun) avoidOutsiders() serviceNetwork { return d.without(d.outsiders()) }

// without returns the cluster network without the given nodes, unless that would leave none.
func (d detachedRun) without(hosts []string) serviceNetwork {
	if len(hosts) == 0 || len(hosts) == len(d.eligible) {
		return serviceNetwork{name: clusterNetwork}
	}
	output.Notef(d.cmd, "not using %s outside the cluster network: %s", output.Count(len(hosts), "node"),
		output.JoinTruncated(hosts, ", "))
	return serviceNetwork{name: clusterNetwork, avoided: hosts}
}

// outsiders returns the host names of the eligible nodes on which other nodes could not reach the service's ports.
func (d detachedRun) outsiders() (hosts []string) {
	if len(d.o.ports) == 0 {
		return nil
	}
	var peers []string
	for _, n := range d.eligible {
		peers = append(peers, string(n.Peer))
	}
	for i, absence := range resolve.OutsideNetwork(d.cmd.Context(), d.nodes, peers) {
		if absence.Reason != "" && !absence.Shared {
			hosts = append(hosts, d.eligible[i].Agent.GetAgentInfo().GetHostname())
		}
	}
	return hosts
}

func mayUseHostNetwork(c *cobra.Command, nodes *client.Client) (bool, error) {
	who, err := cli.Identity(c.Context(), nodes)
	if err != nil || who.Group == "" {
		return true, err
	}
	groups, err := enclosingGroups(c.Context(), nodes, who.Group)
	return slices.ContainsFunc(groups, func(g tenant.Status) bool {
		return slices.Contains(g.Allow, tenant.HostNetwork)
	}), err
}
