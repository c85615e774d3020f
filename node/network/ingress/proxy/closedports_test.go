package proxy

import (
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestClosedPortIsNotOpened(t *testing.T) {
	m := &netmap.Map{
		Self: "a", Nodes: map[netmap.NodeID]*netmap.Node{"a": {ClosedPorts: []uint16{8000}}},
		Services: map[string]*netmap.Service{"web": {Routes: []route.Route{{Listen: 8000}, {Listen: 9000}}}},
	}
	if got := newTable(m, &table{}).pools; len(got) != 1 {
		t.Errorf("got %v, want only port 9000", got)
	}
}
