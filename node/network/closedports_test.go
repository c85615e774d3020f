package network

import (
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/offers/resource"
	"muster/offers/tenant"
)

func TestWorkerClosesOnlyItsOwnOfferedPorts(t *testing.T) {
	ports, err := resource.Parse("ports:[1-9000,20500-20500]")
	if err != nil {
		t.Fatal(err)
	}
	m := &netmap.Map{
		Nodes: map[netmap.NodeID]*netmap.Node{"wide": {Confined: true}, "other": {Confined: true}},
		Services: map[string]*netmap.Service{"web": {
			ID: "/shop/web", Published: []route.Published{
				{Port: 53}, {Port: 9000}, {Port: 9001}, {Port: 20000, End: 21000}, {Port: 22000, End: 23000},
			},
			Routes: []netmap.Route{{Listen: 8000}, {Host: "shop.example"}},
		}},
	}
	p := newPortPolicy(m)
	p.setServices(m, tenant.Directory{Tenants: []string{"/shop"}})
	p.closeOfferedPorts("wide", m.Nodes["wide"], ports.Proto())
	p.closeOfferedPorts("other", m.Nodes["other"], nil)
	problems := p.problems()
	slices.Sort(m.Nodes["wide"].ClosedPorts)
	wide, other := m.Nodes["wide"].ClosedPorts, m.Nodes["other"].ClosedPorts
	if !slices.Equal(wide, []uint16{8000, 9000, 20000}) || other != nil || len(problems) != 3 {
		t.Errorf("got the closed ports %v and %v, and the problems %v", wide, other, problems)
	}
}
