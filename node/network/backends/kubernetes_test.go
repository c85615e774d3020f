package backends

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/acl"
)

func TestKubernetesServiceGetsOnlyItsOwnPodsPortsAndHosts(t *testing.T) {
	ip, block := netip.MustParseAddr, netip.MustParsePrefix
	const web = "web.marathon." + netmap.VIPDomain
	in := input(t, acl.BuiltInPrincipal, running("a", `name:"muster" ip_addresses{ip_address:"10.0.0.2"}`,
		`ports{number:1 labels{labels{key:"VIP" value:"web:1"}}}`))
	in.Definitions[0].Published, in.Definitions[0].Routes = []route.Published{{Port: 80}}, []route.Route{{Host: "db.test"}}
	in.Hosts = map[string]Host{
		"a":    {Address: ip("10.0.0.1"), Blocks: []netip.Prefix{block("10.0.0.0/24")}},
		"down": {Blocks: []netip.Prefix{block("10.0.1.0/24")}, Unreachable: true},
	}
	in.Kubernetes = []exposed.Service{{
		Name: web, Published: []route.Published{{Port: 80}, {Port: 81}},
		Routes: []route.Route{{Host: "db.test", Path: "/x"}, {Host: "web.test"}},
		Endpoints: []exposed.Endpoint{
			{Pod: "machine", Agent: "a", Address: ip("10.0.0.1")},
			{Pod: "task", Agent: "a", Address: ip("10.0.0.2")},
			{Pod: "valid", Agent: "a", Address: ip("10.0.0.3")},
			{Pod: "elsewhere", Agent: "a", Address: ip("10.0.1.3")},
			{Pod: "unreachable", Agent: "down", Address: ip("10.0.1.3")},
			{Pod: "gone", Agent: "gone", Address: ip("10.0.0.4")},
		},
	}}
	all, _ := build(in)
	s := all[web]
	if len(s.Backends) != 1 || s.Backends[0].Task != "valid" || len(s.Published) != 1 || s.Published[0].Port != 81 ||
		len(s.Routes) != 1 || s.Routes[0].Host != "web.test" {
		t.Errorf("got %+v", s)
	}
}

func TestPodsOfAGroupCountAsItsClients(t *testing.T) {
	in := input(t, acl.BuiltInPrincipal)
	in.Definitions[0].AllowFrom = []string{"/team"}
	in.Kubernetes = []exposed.Service{{Name: "pods", Path: "/team/_kubernetes/k/ns"}, {Name: "other"}}
	all, _ := build(in)
	db := all[netmap.ServiceName(in.Definitions[0].ID)]
	if !db.Admits(all["pods"].ID) || !all["pods"].Allowed || db.Admits(all["other"].ID) {
		t.Errorf("got %+v and %+v", all["pods"], all["other"])
	}
}
