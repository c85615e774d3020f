package clusterdns

import (
	"context"
	"errors"
	"slices"

	"muster/node/network/dns"
	"muster/node/network/dns/record"
	"muster/offers/registry"
	"muster/p2p/directory"
)

var errNoLeader = errors.New("there is no leader")

// masterSource provides only the state for leader.mesos and master.mesos. Every worker requests these names when its
// first containers start. They need no view, which a voter would have to replicate and index throughout a rollout.
type masterSource struct {
	cfg      *Config
	machines machineCache
}

func (s *masterSource) HasLeader() bool { return s.cfg.hasLeader() }

func (s *masterSource) Cluster(ctx context.Context) (dns.Cluster, error) {
	if !s.HasLeader() {
		return dns.Cluster{}, errNoLeader
	}
	in, members := s.cfg.awaitMachines(ctx), s.cfg.Mesh.Directory()
	if in.leader == "" {
		return dns.Cluster{}, errNoLeader
	}
	list := s.machines.get(in, func() []directory.Node {
		nodes := members.SharedNodesWithRole(registry.MayVote)
		// A leader that is being demoted already has its new role.
		leader, known := members.SharedNode(in.leader)
		if known && !slices.ContainsFunc(nodes, func(d directory.Node) bool { return d.Peer == in.leader }) {
			nodes = append(nodes, leader)
		}
		return nodes
	})
	omitted := max(members.Len()-len(list.alive)-len(list.down), 0)
	return dns.ClusterOfMachines(list.alive, list.down, omitted), nil
}

// lookupForMember returns the entry of a name from the records that are the cheapest to keep current.
func lookupForMember(
	ctx context.Context, masters, all *dns.RecordCache, name string, c dns.Client,
) (record.Entry, error) {
	name = record.Canonical(name)
	if name != "leader."+record.Zone && name != "master."+record.Zone {
		return all.Lookup(ctx, name, c)
	}
	e, err := masters.Lookup(ctx, name, c)
	if err == nil && !e.Leaderless {
		return e, nil
	}

	// Neither cache can be refreshed without a leader, so use the newer one.
	other, otherErr := all.Lookup(ctx, name, c)
	if err != nil || (otherErr == nil && other.Age < e.Age) {
		return other, otherErr
	}
	return e, nil
}
