package upgrade

import (
	"cmp"
	"slices"
	"time"

	"muster/consensus"
	"muster/node/admin"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/leader"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// A voter within these limits has caught up with the log.
const (
	maxContactAge = 5 * time.Second
	maxLag        = 100 // entries
)

// Mesh is the Cluster of a daemon.
type Mesh struct {
	Terms     *leader.Terms
	Directory *directory.Directory
	Quorum    func() consensus.Status
}

// Changed implements Cluster.
func (c Mesh) Changed() <-chan struct{} { return c.Directory.Changed() }

// Sign implements Cluster.
func (c Mesh) Sign(document any) ([]byte, error) {
	var ca identity.CA
	c.Terms.Read(func(s *registry.State) { ca = admin.IssuingCA(s) })
	return ca.SignRelease(document)
}

// Facts implements Cluster.
func (c Mesh) Facts() (f Facts) {
	var members []*registry.AdmitMember
	c.Terms.Read(func(s *registry.State) {
		members, f.Operations, f.Epoch = s.Members(), s.NewestAppliedKind(), s.Recovery().GetEpoch()
	})
	quorum := c.Quorum()
	for _, m := range members {
		d, _ := c.Directory.Node(identity.PeerID(m.GetPeerId()))
		role, caughtUp := roleOf(m.GetPeerId(), quorum)
		f.Members = append(f.Members, Member{
			Node: selector.Node{
				Peer: m.GetPeerId(), Name: cmp.Or(m.GetName(), m.GetPeerId()),
				Pool: m.GetAssignment().GetPool(), Labels: m.GetAssignment().GetLabels(),
			},
			Role: role, Alive: d.Alive, Ready: d.Alive && caughtUp && d.Labels[Label] != onTrial,
			Version: d.Version, Architecture: d.Labels[peers.ArchitectureLabel], Consent: d.Labels[Label],
		})
	}
	slices.SortStableFunc(f.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return f
}

func roleOf(peer string, s consensus.Status) (role waves.Role, caughtUp bool) {
	is := func(m consensus.Member) bool { return m.ID == peer }
	switch i := slices.IndexFunc(s.Voters, is); {
	case peer == s.Node:
		return waves.Leader, true
	case i >= 0:
		return waves.Voter, time.Since(s.Voters[i].LastContact) < maxContactAge && s.Voters[i].Lag < maxLag
	case slices.ContainsFunc(s.Standbys, is):
		return waves.Standby, true
	}
	return waves.Worker, true
}
