package rules

import (
	"fmt"
	"path"
	"testing"

	"muster/node/netmap"
	"muster/offers/extension/composelabel"
)

func TestComposeNetworksSeparateContainersOfOneProject(t *testing.T) {
	member := func(id, address string, networks ...string) *netmap.Service {
		s := service(id, "10.214.0.1", backend(address, netmap.Unready))
		s.Compose = &netmap.Compose{Group: path.Dir(id), Networks: networks}
		return s
	}
	db, proxy := member("/shop/db", "10.213.1.2", "back"), member("/shop/proxy", "10.213.2.2", "front")
	m := newMap(db, proxy, member("/shop/web", "10.213.2.3", "front", "back"), member("/shop/old", "10.213.2.4"),
		member("/blog/web", "10.213.2.5", "front"), member("/shop/at-node", "10.213.2.1", "front"))
	m.JobTasks = map[string]*netmap.JobTask{
		"remote": {Backend: backend("10.213.3.2", netmap.Ready), Path: "/shop/job", Compose: proxy.Compose},
	}
	listed := LocalTask{Backend: "task-10.213.1.2", Path: db.ID, Address: ip("10.213.1.2"), Compose: proxy.Compose}
	job := LocalTask{Backend: "job", Path: db.ID, Job: true, Address: ip("10.213.1.3"), Compose: proxy.Compose}
	oldLabels := LocalTask{Backend: "new", Path: proxy.ID, Address: ip("10.213.1.4"), Compose: db.Compose}

	got := fmt.Sprint(Convert(m, Conditions{Tasks: []LocalTask{listed, job, oldLabels}}).Separations)
	const want = "[{10.213.1.2 [10.213.1.3 10.213.1.4 10.213.2.2 10.213.3.2] false false false [] map[]} " +
		"{10.213.1.3 [10.213.1.2] false false false [] map[]} {10.213.1.4 [10.213.1.2] false false false [] map[]}]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if IsPending(m, listed) || !IsPending(m, job) {
		t.Error("exactly the tasks that the map lacks must get rules before they start")
	}
	if len(m.Workloads()) != len(m.Services) {
		t.Error("allowFrom applies to a job outside an isolated group")
	}
}

func TestInternalNetworksConnectOnlyTheirMembers(t *testing.T) {
	member := func(id, address string, networks ...string) *netmap.Service {
		s := service(id, "10.214.0.1", backend(address, netmap.Ready))
		s.Compose = &netmap.Compose{Group: path.Dir(id), Networks: networks, StaysInNetworks: true}
		return s
	}
	db := member("/shop/db", "10.213.1.2", "back")
	db.AllowFrom, db.Compose.Internal, db.Compose.MembersOnly = []string{"/shop"}, true, true
	m := newMap(db, member("/shop/web", "10.213.2.3", "front", "back"), member("/shop/exporter", "10.213.2.1"),
		member("/blog/web", "10.213.2.5", "front"), member("/team/forged", "10.213.2.6", "back"),
		service("/shop/plain", "10.214.0.2", backend("10.213.2.7", netmap.Ready)))
	m.JobTasks = map[string]*netmap.JobTask{
		"backup": {Backend: backend("10.213.3.2", netmap.Ready), Path: "/shop/backup", Allowed: true, Compose: db.Compose},
	}
	starting := LocalTask{Backend: "new", Path: "/shop/migrate", Job: true, Address: ip("10.213.1.3"), Compose: db.Compose}

	spec := Convert(m, Conditions{Tasks: []LocalTask{starting}})
	if len(spec.Restrictions) != 2 {
		t.Fatalf("got %v, want restrictions for the database and the starting job", spec.Restrictions)
	}
	for _, r := range spec.Restrictions {
		if got, want := fmt.Sprint(r.Sources), "[10.213.1.2 10.213.1.3 10.213.2.3 10.213.3.2 192.168.1.2]"; got != want {
			t.Errorf("%v admits %s, want %s", r.Address, got, want)
		}
	}
	own := spec.Separations[0]
	const want = "[10.213.1.2 10.213.1.3 10.213.2.3 10.213.2.6 10.213.3.2]"
	if got := fmt.Sprint(own.Neighbors); !own.Enclosed || got != want {
		t.Errorf("got %+v, want the neighbors %s", own, want)
	}
}

func TestFixedAddressesApplyWithinAProjectAndNetwork(t *testing.T) {
	m := newMap()
	for i, row := range [][3]string{
		{"/shop/db", "db", "back=192.0.2.1,other=192.0.2.2"}, {"/shop/stopped", "stopped", "back=192.0.2.3"},
		{"/shop/db-run-1", "db", "back=192.0.2.4"}, {"/blog/db", "db", "back=192.0.2.5"},
		{"/shop/team/db", "team/db", "back=192.0.2.6"}, {"/shop/gateway", "gateway", "back=10.213.1.1"},
	} {
		s, labels := service(row[0], fmt.Sprint("10.214.0.", i)), map[string]string{
			"muster.compose.project": "shop", "muster.compose.service": row[1],
			composelabel.Networks: "back", composelabel.Addresses: row[2],
		}
		s.Compose, m.Services[s.Name] = netmap.ParseCompose(s.ID, func(key string) string { return labels[key] }), s
	}
	m.Services["db.shop.muster"].Backends = []netmap.Backend{
		backend("10.213.1.2", netmap.Ready), backend("10.213.2.2", netmap.Draining),
	}
	const want = "map[192.0.2.1:10.213.1.2 192.0.2.3:invalid IP]"
	if got := fmt.Sprint(Convert(m, Conditions{}).Separations[0].Redirects); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
