package membership

import (
	"log/slog"
	"testing"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/extension/pool"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

func TestReadmittedMemberStaysOutOfDefaultPoolIfClusterUsesPools(t *testing.T) {
	cluster := p2ptest.New(t, 2, nil)
	mesh, lost := cluster.Mesh(0), cluster.Mesh(1).ID()
	for leaderPool, want := range map[string]string{"": "", "office": pool.Unassigned} {
		log := featuretest.NewLog()
		log.State.PutMember(&registry.AdmitMember{
			PeerId: new(string(mesh.ID())), Assignment: &registry.Assignment{Pool: &leaderPool},
		})
		recovery := &registry.Recovery{
			Epoch: new(uint64(1)), Mandate: []byte("mandate"), Time: new(time.Now().Add(time.Hour).UnixNano()),
		}
		if err := log.State.Apply(&registry.Op{Op: &registry.Op_Recovery{Recovery: recovery}}); err != nil {
			t.Fatal(err)
		}
		l := &Leader{terms: featuretest.Leading(t, log), mesh: mesh, log: slog.New(slog.DiscardHandler)}
		if err := l.readmitLostMembers(t.Context()); err != nil {
			t.Fatal(err)
		}
		if m := l.LookupMember(string(lost)); m == nil || m.GetAssignment().GetPool() != want {
			t.Errorf("leader in pool %q: got the member %v, want it in pool %q", leaderPool, m, want)
		}
	}
}

func TestDemotionSurvivesRestoreOfAnEarlierSnapshot(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, log := p2ptest.New(t, 3, nil), featuretest.NewLog()
	ca, demoted := cluster.InitResult, cluster.Mesh(2).ID()
	cluster.Stop(2)
	certificate, err := identity.SignCertificate(ca.CACertificate, ca.CAKey, demoted, "node-2", registry.RoleWorker, 0)
	check(err)
	id, err := identity.Load(cluster.Dir(2))
	check(err)
	check(id.Renew(certificate))
	cluster.Stop(0) // a restore restarts the leader
	cluster.Start(0)
	cluster.Start(2)
	cluster.WaitConnected()
	for i := range 3 {
		log.State.PutMember(&registry.AdmitMember{PeerId: new(string(cluster.Mesh(i).ID()))})
	}
	recovery := &registry.Recovery{Epoch: new(uint64(1)), Mandate: []byte("mandate"), Time: new(time.Now().UnixNano())}
	check(log.State.Apply(&registry.Op{Op: &registry.Op_Recovery{Recovery: recovery}}))
	l := &Leader{terms: featuretest.Leading(t, log), mesh: cluster.Mesh(0), log: slog.New(slog.DiscardHandler)}
	l.promotions = feature.NewTable[promotion](l.terms, promotionStore)
	// A promotion from before the recovery does not outweigh the demotion that followed it.
	check(l.promotions.UpdateRecord(t.Context(), string(demoted), func(p *promotion) { p.Epoch = 0 }))
	if role, err := l.grantedRole(l.LookupMember(string(demoted))); err != nil || role != registry.RoleWorker {
		t.Errorf("a renewal would have the role %q, %v; want worker", role, err)
	}
	check(l.repeatLostDemotions(t.Context()))
	for i, want := range []string{"", "", registry.RoleWorker} {
		if got := l.LookupMember(string(cluster.Mesh(i).ID())).GetRole(); got != want {
			t.Errorf("node %d: got the role %q, want %q", i, got, want)
		}
	}

	// The node still has a worker's certificate directly after a new promotion.
	check(l.commitPromotion(t.Context(), string(demoted), registry.RoleAny))
	check(l.repeatLostDemotions(t.Context()))
	if got := l.LookupMember(string(demoted)).GetRole(); got != registry.RoleAny {
		t.Errorf("a promotion after the recovery was undone: got the role %q", got)
	}
}
