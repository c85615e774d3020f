package publish

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestClosedPortIsNotOpened(t *testing.T) {
	m := &netmap.Map{
		Self: "a", Nodes: map[netmap.NodeID]*netmap.Node{"a": {ClosedPorts: []uint16{8000}}},
		Services: map[string]*netmap.Service{"web": {
			VIP: netip.MustParseAddr("10.214.0.1"), Published: []route.Published{{Port: 8000}, {Port: 9000}},
		}},
	}
	if got := wantedPorts(m); len(got) != 1 {
		t.Errorf("got %v, want only port 9000", got)
	}
}

func TestPortOpensOnlyOnSelectedNodesAndThoseWithAnInstance(t *testing.T) {
	instance := []netmap.Backend{{Node: "a", Address: netip.MustParseAddr("10.213.0.2"), Own: true}}
	for name, c := range map[string]struct {
		node     netmap.Node
		selector string
		backends []netmap.Backend
		want     int
	}{
		"selected":              {netmap.Node{Selectors: []string{"x", "y"}}, "y", nil, 2},
		"not selected":          {netmap.Node{Selectors: []string{"x"}}, "y", nil, 0},
		"with an instance":      {netmap.Node{}, "y", instance, 2},
		"all nodes":             {netmap.Node{}, "", nil, 2},
		"nodes on this machine": {netmap.Node{Machine: loopback}, "y", nil, 2},
	} {
		m := &netmap.Map{
			Self: "a", Nodes: map[netmap.NodeID]*netmap.Node{"a": &c.node},
			Services: map[string]*netmap.Service{"web": {
				VIP: netip.MustParseAddr("10.214.0.1"), Backends: c.backends,
				Published: []route.Published{{Port: 80, Selector: c.selector}, {Address: loopback, Port: 81, Selector: c.selector}},
			}},
		}
		if got := wantedPorts(m); len(got) != c.want {
			t.Errorf("%s: got %v, want %d ports", name, got, c.want)
		}
	}
}
