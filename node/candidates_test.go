package node

import (
	"slices"
	"testing"
	"time"

	"muster/consensus/elect"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Otherwise one stolen worker could influence the choice of voters by claiming that it cannot dial them.
func TestChoiceOfVotersIgnoresDisputedReachability(t *testing.T) {
	p := startSecuredCluster(t, nil)
	for _, disputed := range []bool{false, true} {
		peer, err := identity.Prepare(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		record := &directory.Announcement{
			Peer: peer, Sequence: uint64(time.Now().UnixNano()), Record: &directory.Record{Name: peer.Short()},
			Reach: directory.ReachRelayed, ReachDisputed: disputed,
		}
		if _, err := p.mesh.Directory().Apply(record, time.Now()); err != nil {
			t.Fatal(err)
		}
		nodes := p.peers.VoterCandidates()
		i := slices.IndexFunc(nodes, func(n elect.Node) bool { return n.ID == string(peer) })
		if i < 0 || nodes[i].Relayed == disputed {
			t.Errorf("disputed = %t: got %+v, want %s with Relayed = %t", disputed, nodes, peer, !disputed)
		}
	}
}
