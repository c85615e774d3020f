package nodesettings

import (
	"cmp"
	"slices"

	"muster/consensus"
	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/peers"
	"muster/node/replacement"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// MeshCluster is the Cluster of a daemon.
type MeshCluster struct {
	*directory.Directory
	Quorum *consensus.Quorum
}

// maxLag is the number of log entries by which a voter may be behind and still count toward the quorum.
const maxLag = 64

// Describe implements Cluster.
func (c MeshCluster) Describe(nodes []profile.Node) {
	status := c.Quorum.Status()
	for i := range nodes {
		n := &nodes[i]
		d, _ := c.Node(identity.PeerID(n.Peer))
		n.Online, n.Running = d.Alive, d.Labels[Label]
		isNode := func(m consensus.Member) bool { return m.ID == n.Peer }
		switch voter := slices.IndexFunc(status.Voters, isNode); {
		case n.Peer == status.Leader:
			n.Role = waves.Leader
		case voter >= 0:
			n.Role, n.Online = waves.Voter, d.Alive && status.Voters[voter].Lag <= maxLag && d.Labels[peers.FaultLabel] == ""
		case slices.ContainsFunc(status.Standbys, isNode):
			n.Role = waves.Standby
		}
	}
}

// Members returns the members as selectors see them.
func (f *Feature) Members() []selector.Node { return f.members() }

// members returns the members, sorted by name.
func (f *Feature) members() (list []selector.Node) {
	f.cfg.Terms.Read(func(s *registry.State) {
		replaced := replacement.Predecessors(s)
		for _, m := range s.Members() {
			peer, a := m.GetPeerId(), m.GetAssignment()
			list = append(list, selector.Node{
				Peer: peer, Name: s.MemberName(peer), Pool: a.GetPool(), Labels: a.GetLabels(), Predecessors: replaced[peer],
			})
		}
	})
	slices.SortStableFunc(list, func(a, b selector.Node) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// loadNodes returns the facts about all members.
func (f *Feature) loadNodes() ([]profile.Node, error) {
	profiles, err := f.profiles.List()
	if err != nil {
		return nil, err
	}
	return f.describeNodes(profiles)
}

func (f *Feature) describeNodes(profiles map[string]profile.Profile) (nodes []profile.Node, err error) {
	records, err := f.records.List()
	if err != nil {
		return nil, err
	}
	sorted := profile.Sorted(profiles)
	for _, m := range f.members() {
		nodes = append(nodes, profile.Node{Node: m, Record: records[m.Peer], Wanted: profile.Merge(sorted, m)})
	}
	blocked := f.Interlock.BlocksVoters()
	f.cfg.Cluster.Describe(nodes)
	for i := range nodes {
		nodes[i].Blocked = blocked && nodes[i].Role >= waves.Voter
	}
	return nodes, nil
}

// IsRestartingVoter reports whether a voter has been cleared to restart and has not finished.
func (f *Feature) IsRestartingVoter() bool {
	records, err := f.records.List()
	if err != nil {
		return false // the rollout logs the error, and sends no orders
	}
	var changing []profile.Node
	for peer, record := range records {
		if n := (profile.Node{Node: selector.Node{Peer: peer}, Record: record}); n.State() == profile.Changing {
			changing = append(changing, n)
		}
	}
	f.cfg.Cluster.Describe(changing)
	return slices.ContainsFunc(changing, func(n profile.Node) bool { return n.Role >= waves.Voter })
}
