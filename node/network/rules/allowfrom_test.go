package rules

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestConfinedHostDoesNotBypassAllowFrom(t *testing.T) {
	db := service("/shop/db", "10.214.0.1", backend("10.213.1.2", netmap.Ready, "tcp 80 8080", "tcp 5432 5432"))
	db.AllowFrom, db.Routes = []string{"/shop"}, []netmap.Route{{Port: 80}}
	m := newMap(db, service("/shop/web", "10.214.0.2", backend("10.213.2.2", netmap.Ready)))
	worker := m.Nodes["2"]
	worker.Confined, worker.Unverified, worker.Ingress = true, true, true
	got := Convert(m, Conditions{}).Restrictions[0]
	exposed := []cluster.Exception{{Protocol: "tcp", Number: 8080, Source: worker.Address()}}
	if fmt.Sprint(got.Sources) != "[10.213.1.2 10.213.2.2]" || !slices.Equal(got.Exceptions, exposed) {
		t.Errorf("got %+v, want only the two tasks, and the exposed port for the worker", got)
	}
}

func TestIsolatedGroupCoversJobsButNotPublishedPorts(t *testing.T) {
	db := service("/shop/db", "10.214.0.1", backend("10.213.1.2", netmap.Ready, "tcp 80 8080"))
	db.AllowFrom, db.Published = []string{"/shop"}, []route.Published{{Target: 80}, {Target: 81, Local: true}}
	m := newMap(db)
	m.JobTasks = map[string]*netmap.JobTask{
		"a": {Backend: backend("10.213.1.3", netmap.Ready), Path: "/shop/report", Group: "/shop"},
		"b": {Backend: backend("10.213.3.2", netmap.Ready), Path: "/shop2/report", Group: "/shop2"},
	}
	spec := Convert(m, Conditions{})
	published := []cluster.Exception{{Protocol: "tcp", Number: 8080}}
	if len(spec.VIPs) != 1 || len(spec.Restrictions) != 2 || !slices.Equal(spec.Restrictions[0].Exceptions, published) {
		t.Fatalf("got %+v, want one VIP, two restrictions and the published port open", spec)
	}
	for _, r := range spec.Restrictions {
		if fmt.Sprint(r.Sources) != "[10.213.1.2 10.213.1.3]" {
			t.Errorf("%s admits %v, want only the tasks of /shop", r.Address, r.Sources)
		}
	}
}

func TestPublishedPortAdmitsOnlyTheNodesThatRelayIt(t *testing.T) {
	db := service("/shop/db", "10.214.0.1", backend("10.213.1.2", netmap.Ready, "tcp 80 8080"))
	db.AllowFrom, db.Published = []string{"/shop"}, []route.Published{{Target: 80, Selector: "x"}}
	m := newMap(db)
	expect := func(want string) {
		t.Helper()
		var got []netip.Addr
		for _, e := range Convert(m, Conditions{}).Restrictions[0].Exceptions {
			got = append(got, e.Source)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("the port admits %v, want %s", got, want)
		}
	}
	m.Nodes["1"].Selectors, m.Nodes["2"].Selectors = []string{"x"}, []string{"y"}
	expect("[]")
	m.Nodes["2"].Selectors = []string{"x", "y"}
	expect("[10.213.2.1]")
	m.Nodes["2"].Selectors, m.Presented = nil, map[netmap.NodeID]uint64{"2": 1}
	expect("[10.213.2.1]")
}

func TestBlocksCoversEveryAddressOfAProtectedTask(t *testing.T) {
	mapped := backend("10.213.2.2", netmap.Ready, "tcp 80 80")
	mapped.Ports[0].Host = 31002
	db := service("/b/db", "10.214.0.1",
		backend("10.213.1.2", netmap.Ready), backend("10.213.1.1", netmap.Ready, "tcp 80 31000"), mapped)
	db.AllowFrom = []string{"/b"}
	m := newMap(db, labelled("label", "10.214.0.2", mapped), service("/a/web", "10.214.0.3",
		backend("10.213.1.1", netmap.Ready, "tcp 80 31001"), backend("10.213.1.3", netmap.Ready)))
	for address, want := range map[string]bool{
		"10.214.0.1:80": true, "10.214.0.2:80": true, "10.213.1.2:9": true, "10.213.1.1:31000": true,
		"192.168.1.1:31000": true, "127.0.0.1:31000": true, "192.168.1.2:31002": true,
		"10.213.1.1:9":     true, // an undeclared port in the host's network
		"10.214.0.3:31000": true, // through the client's own VIP
		"10.214.0.3:80":    false, "10.213.1.3:80": false, "192.168.1.2:80": false, "203.0.113.1:80": false,
	} {
		to := netip.MustParseAddrPort(address)
		other, owner := Blocks(m, "/a/web", to, to.Addr().IsLoopback()), Blocks(m, "/b/web", to, to.Addr().IsLoopback())
		if other != want || owner {
			t.Errorf("%s: blocked for /a: %v, for /b: %v; want %v and false", address, other, owner, want)
		}
	}
	if !Blocks(m, "/a/web", netip.MustParseAddrPort("10.213.1.99:80"), false) {
		t.Error("a local container that the map does not list is not protected")
	}
}
