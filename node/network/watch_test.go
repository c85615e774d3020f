package network

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/network/ipam"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/tenant"
)

func TestOnlyInputsOfTheMapCauseABuildAndJoinsWait(t *testing.T) {
	const batchDue, never = 3 * time.Second, time.Hour
	join := &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{}}}
	removal := &registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{}}}
	check := func(want time.Duration, ops ...*registry.Op) {
		synctest.Test(t, func(t *testing.T) {
			l := &Leader{dirty: make(chan struct{}, 1), batched: make(chan struct{}, 1)}
			for _, op := range ops {
				l.ObserveCommit(op)
			}
			defer time.AfterFunc(never, l.Invalidate).Stop()
			began := time.Now()
			if l.awaitChange(t.Context(), began.Add(batchDue)); time.Since(began) != want {
				t.Errorf("%v: the build starts after %v, want %v", ops, time.Since(began), want)
			}
		})
	}
	check(batchDue, join)
	check(0, join, removal)
	for format := gate.V0; format <= gate.Current; format++ {
		other := &registry.Entry{Store: new("other")}
		check(never, registry.UpdateEntriesOp(format, other))
		check(never, registry.UpdateEntriesOp(format, &registry.Entry{Store: new(services.Store), Key: new("other")}))
		for _, store := range []string{services.Store, exposed.Store, tenant.Store, acl.UsersStore} {
			check(0, registry.UpdateEntriesOp(format, other, &registry.Entry{Store: &store, Key: new(services.DefinitionKeyPrefix + "web")}))
		}
	}
}

func TestReportOfHeldBlocksWaitsButNeedForMoreDoesNot(t *testing.T) {
	l := NewLeader(Cluster{}, netip.Prefix{}, quiet)
	f := &follower{answered: true, requested: make(chan struct{}, 1), request: request{Report: &ipam.Report{Needs: 1}}}
	held := []netip.Prefix{netip.MustParsePrefix("10.213.0.0/24")}
	l.submit(f, request{Report: &ipam.Report{Needs: 1, Holds: held}}, true)
	if len(l.dirty) > 0 || len(l.batched) == 0 || len(f.requested) == 0 {
		t.Error("the build was not batched, or the request's keys have to wait for it")
	}
	if l.submit(f, request{Report: &ipam.Report{Needs: 2, Holds: held}}, true); len(l.dirty) == 0 {
		t.Error("a node has to wait for its second block")
	}
}
