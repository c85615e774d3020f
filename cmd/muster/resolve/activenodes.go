package resolve

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/mesos/master"
)

const (
	networkStatusTimeout = 5 * time.Second
	maxNetworkQueries    = 16 // concurrent
)

// ActiveNode is a node that accepts tasks.
type ActiveNode struct {
	apitypes.NodeView
	Agent *master.Response_GetAgents_Agent
}

// ActiveNodes returns the nodes that accept tasks, sorted by name.
func ActiveNodes(ctx context.Context, nodes *client.Client) ([]ActiveNode, error) {
	r, err := nodes.Get(ctx, master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	view, err := Nodes(ctx, nodes)
	if err != nil {
		return nil, err
	}
	byAgent := map[string]apitypes.NodeView{}
	for _, n := range view.Nodes {
		byAgent[n.AgentID] = n
	}

	var active []ActiveNode
	for _, a := range r.GetGetAgents().GetAgents() {
		if a.GetActive() && !a.GetDeactivated() && a.GetDrainInfo() == nil {
			active = append(active, ActiveNode{byAgent[a.GetAgentInfo().GetId().GetValue()], a})
		}
	}
	slices.SortFunc(active, func(a, b ActiveNode) int { return strings.Compare(a.Name, b.Name) })
	return active, nil
}

// NetworkAbsence describes a node that is outside the cluster network. It is the zero value for all other nodes.
type NetworkAbsence struct {
	Reason string
	Shared bool // the node's tasks use the network of another node on the same machine
}

// OutsideNetwork returns an entry for each of the peers. A node that cannot be queried, for example without the
// permission, is assumed to take part in the cluster network.
func OutsideNetwork(ctx context.Context, nodes *client.Client, peers []string) []NetworkAbsence {
	members := map[netmap.NodeID]bool{} // in the network map, so that there is no need to query them
	var local diagnose.Status
	if nodes.GetJSON(ctx, diagnose.StatusPath+"?peers="+diagnose.AllPeers, &local) == nil {
		members[local.Peer] = local.Enabled
		for _, p := range local.Peers {
			members[p.Peer] = true
		}
	}

	absences := make([]NetworkAbsence, len(peers))
	var queries errgroup.Group
	queries.SetLimit(maxNetworkQueries)
	ctx, cancel := context.WithTimeout(ctx, networkStatusTimeout)
	defer cancel()
	for i, peer := range peers {
		if members[netmap.NodeID(peer)] {
			continue
		}
		queries.Go(func() error {
			if s, err := NetworkStatus(ctx, nodes, peer); err == nil && !s.Enabled {
				absences[i] = NetworkAbsence{Reason: s.Off, Shared: s.Shared}
			}
			return nil
		})
	}
	_ = queries.Wait() // the functions return no errors
	return absences
}

// NetworkStatus returns the state of the cluster network on a node, without the node's peers.
func NetworkStatus(ctx context.Context, nodes *client.Client, peer string) (diagnose.Status, error) {
	var s diagnose.Status
	err := nodes.GetJSON(ctx, cli.NodePath(diagnose.StatusPath, peer, url.Values{"peers": {diagnose.NoPeers}}), &s)
	return s, err
}
