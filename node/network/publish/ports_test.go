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
