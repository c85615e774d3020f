package cluster_test

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"

	"muster/isolate/network/cluster"
)

func TestFirstConnectionSurvivesTheArrivalOfItsVirtualIP(t *testing.T) {
	t.Run("partial map", func(t *testing.T) { testArrivalOfVirtualIP(t, true) })
	t.Run("whole map", func(t *testing.T) { testArrivalOfVirtualIP(t, false) })
}

func testArrivalOfVirtualIP(t *testing.T, staysPartial bool) {
	a, b := newPair(t)
	client := a.container("client")
	b.container("db")
	a.spec.Partial = true
	a.apply()
	served := a.spec.VIPRanges[0].Addr().Next()
	unused := served.Next()
	first := client.connect("tcp", served.String()+":8000")
	if got := first.exchange(dropped); got != dropped {
		t.Fatalf("a connection to an unknown virtual IP got %q", got)
	}

	a.spec.VIPs = []cluster.VIP{vip(served.String(), "10.213.2.2:80"), {Address: unused}}
	a.spec.Partial = staysPartial
	a.do(func() error { return a.WriteRulesOnly(a.spec) })
	must(t, first.SetDeadline(time.Now().Add(1500*time.Millisecond))) // includes a retransmission
	if _, err := first.WriteString("?"); errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatal("a retransmission was refused before its flow had been deleted")
	}
	a.apply()
	const want = "db to 10.213.1.2"
	if got := first.exchange(want); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	client.expect(unused.String()+":8000", refused)
	a.expect(unused.String()+":8000", refused)
}

func TestRepairDeletesFlowsThatBeganWithoutTheTable(t *testing.T) {
	a, b := newPair(t)
	client := a.container("client")
	b.container("db")
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:80")}
	a.apply()
	a.do(func() error {
		c := &nftables.Conn{}
		c.DelTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: cluster.Device})
		return c.Flush()
	})
	served, unused := client.connect("tcp", "10.214.0.1:8000"), client.connect("tcp", "10.214.0.2:8000")
	if got := served.exchange(dropped); got != dropped {
		t.Fatalf("without the table, a connection got %q", got)
	}
	a.apply()
	const want = "db to 10.213.1.2"
	if got := served.exchange(want); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := unused.exchange(refused); got != refused {
		t.Errorf("a connection to an unused address got %q", got)
	}
}
