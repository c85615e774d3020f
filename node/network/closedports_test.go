package network

import (
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
)

func TestWorkerClosesOnlyItsOwnOfferedPorts(t *testing.T) {
	ports, err := resource.Parse("ports:[1-9000]")
	if err != nil {
		t.Fatal(err)
	}
	m := &netmap.Map{
		Nodes: map[netmap.NodeID]*netmap.Node{"wide": {Confined: true}, "other": {Confined: true}},
		Services: map[string]*netmap.Service{"web": {
			ID: "/shop/web", Published: []route.Published{{Port: 53}, {Port: 9000}, {Port: 9001}},
			Routes: []netmap.Route{{Listen: 8000}, {Host: "shop.example"}},
		}},
	}
	problems := closePorts(m, listeningServices(m), []*registry.Agent{
		{PeerId: new("wide"), Info: &mesos.AgentInfo{Resources: ports.Proto()}}, {PeerId: new("other")},
	})
	wide, other := m.Nodes["wide"].ClosedPorts, m.Nodes["other"].ClosedPorts
	if !slices.Equal(wide, []uint16{8000, 9000}) || other != nil || len(problems) != 2 {
		t.Errorf("got the closed ports %v and %v, and the problems %v", wide, other, problems)
	}
}
