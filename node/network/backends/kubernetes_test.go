package backends

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
)

func TestKubernetesServiceGetsOnlyItsOwnPodsPortsAndHosts(t *testing.T) {
	ip, block := netip.MustParseAddr, netip.MustParsePrefix
	b := builder{services: map[string]*netmap.Service{
		"db.muster": {
			ID: "/db", Published: []route.Published{{Port: 80}}, Routes: []route.Route{{Host: "db.test"}},
			Backends: []netmap.Backend{{Address: ip("10.0.0.2")}},
		},
		"web": {Backends: []netmap.Backend{{Task: "with a VIP label"}}},
	}}
	b.addKubernetes(Input{
		Hosts: map[string]Host{
			"a":    {Address: ip("10.0.0.1"), Blocks: []netip.Prefix{block("10.0.0.0/24")}},
			"down": {Blocks: []netip.Prefix{block("10.0.1.0/24")}, Unreachable: true},
		},
		Kubernetes: []exposed.Service{{
			Name: "web", Published: []route.Published{{Port: 80}, {Port: 81}},
			Routes: []route.Route{{Host: "db.test", Path: "/x"}, {Host: "web.test"}},
			Endpoints: []exposed.Endpoint{
				{Pod: "machine", Agent: "a", Address: ip("10.0.0.1")},
				{Pod: "task", Agent: "a", Address: ip("10.0.0.2")},
				{Pod: "valid", Agent: "a", Address: ip("10.0.0.3")},
				{Pod: "elsewhere", Agent: "a", Address: ip("10.0.1.3")},
				{Pod: "unreachable", Agent: "down", Address: ip("10.0.1.3")},
				{Pod: "gone", Agent: "gone", Address: ip("10.0.0.4")},
			},
		}},
	})
	s := b.services["web"]
	if len(s.Backends) != 1 || s.Backends[0].Task != "valid" || len(s.Published) != 1 || s.Published[0].Port != 81 ||
		len(s.Routes) != 1 || s.Routes[0].Host != "web.test" {
		t.Errorf("got %+v", s)
	}
}
