package admin

import (
	"log/slog"
	"testing"
	"time"

	"muster/node/leader/leadertest"
	"muster/offers/pool"
	"muster/offers/registry"
	"muster/p2p/p2ptest"
)

func TestReadmittedMemberStaysOutOfDefaultPoolIfClusterUsesPools(t *testing.T) {
	cluster := p2ptest.New(t, 2, nil)
	mesh, lost := cluster.Mesh(0), cluster.Mesh(1).ID()
	for leaderPool, want := range map[string]string{"": "", "office": pool.Unassigned} {
		log := leadertest.NewLog()
		log.State.PutMember(&registry.AdmitMember{
			PeerId: new(string(mesh.ID())), Assignment: &registry.Assignment{Pool: &leaderPool},
		})
		recovery := &registry.Recovery{
			Epoch: new(uint64(1)), Mandate: []byte("mandate"), Time: new(time.Now().Add(time.Hour).UnixNano()),
		}
		if err := log.State.Apply(&registry.Op{Op: &registry.Op_Recovery{Recovery: recovery}}); err != nil {
			t.Fatal(err)
		}
		l := &Leader{terms: leadertest.Leading(t, log), mesh: mesh, log: slog.New(slog.DiscardHandler)}
		if err := l.readmitLostMembers(t.Context()); err != nil {
			t.Fatal(err)
		}
		if m := l.LookupMember(string(lost)); m == nil || m.GetAssignment().GetPool() != want {
			t.Errorf("leader in pool %q: got the member %v, want it in pool %q", leaderPool, m, want)
		}
	}
}
