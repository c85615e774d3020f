package node

import (
	"context"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/kubernetes/controller"
	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos"
)

func (n *Node) newKubernetesController(def spec.Cluster, access clusters.Access) clusters.Controller {
	store := clusters.Store + "/" + def.Name
	return controller.New(controller.Config{
		Cluster: def, Store: store, Entries: n.storeReader(store), Propose: n.registrar.Propose,
		Node: n.services.client, APIServer: access.APIServer, SignNode: access.SignNode,
		AgentResources: n.agentResources, SearchVolume: n.searchKubernetesVolume, Log: n.log.With("cluster", def.Name),
	})
}

// agentResources returns the total resources of an agent, or nil if the agent is not connected.
func (n *Node) agentResources(ctx context.Context, id string) ([]*mesos.Resource, error) {
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for _, a := range v.Agents() {
		if a.GetAgentInfo().GetId().GetValue() == id && a.GetActive() {
			return a.GetTotalResources(), nil
		}
	}
	return nil, nil
}

// searchKubernetesVolume reports whether an agent has a claim's volume that no cluster owns. Clusters can share a role,
// and are then offered each other's volumes.
func (n *Node) searchKubernetesVolume(ctx context.Context, name string) (bool, error) {
	for cluster := range n.storeReader(clusters.Store)() {
		if kubernetes.OwnsVolume(n.storeReader(clusters.Store+"/"+cluster)(), name) {
			return false, nil
		}
	}
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return false, err
	}
	for _, a := range v.Agents() {
		if kubernetes.HoldsVolume(a.GetTotalResources(), name) {
			return true, nil
		}
	}
	return false, nil
}
