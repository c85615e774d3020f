package clusterdns

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/network/dns"
)

// countedSource has one machine, which leads.
type countedSource struct {
	api        netip.AddrPort
	leaderless *atomic.Bool
	reads      atomic.Int32
}

func (s *countedSource) HasLeader() bool { return !s.leaderless.Load() }

func (s *countedSource) Cluster(context.Context) (dns.Cluster, error) {
	if !s.HasLeader() {
		return dns.Cluster{}, errNoLeader
	}
	s.reads.Add(1)
	return dns.ClusterOfMachines([]dns.Machine{{API: s.api, IsLeader: true}}, nil, 0), nil
}

func TestNamesOfMastersNeedNoView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leaderless atomic.Bool
		few := &countedSource{api: netip.MustParseAddrPort("10.0.0.1:5050"), leaderless: &leaderless}
		whole := &countedSource{api: netip.MustParseAddrPort("10.0.0.2:5050"), leaderless: &leaderless}
		masters, all := dns.NewRecordCache(few), dns.NewRecordCache(whole)
		go masters.Run(t.Context())
		go all.Run(t.Context())
		expect := func(name string, from *countedSource, wholeReads int32) {
			t.Helper()
			synctest.Sleep(time.Minute)
			e, err := lookupForMember(t.Context(), masters, all, name, dns.Client{})
			if err != nil || len(e.Addresses) != 1 || e.Addresses[0] != from.api.Addr() {
				t.Errorf("%s: got %v (error %v), want %v", name, e.Addresses, err, from.api.Addr())
			}
			if got := whole.reads.Load(); got != wholeReads {
				t.Errorf("%s: the view has been read %d times, want %d", name, got, wholeReads)
			}
		}
		expect("leader.mesos", few, 0)
		expect("Master.mesos.", few, 0)
		leaderless.Store(true)
		expect("leader.mesos", few, 0)

		leaderless.Store(false)
		expect("master0.mesos", whole, 1)
		leaderless.Store(true)
		expect("leader.mesos", whole, 1) // the newer records
	})
}
