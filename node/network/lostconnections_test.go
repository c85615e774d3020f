package network

import (
	"net/netip"
	"testing"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/offers/registry"
)

func TestOnlyConnectionsToLostTasksAreReset(t *testing.T) {
	vip, server := netip.MustParseAddr("10.214.0.1"), netip.MustParseAddr("10.213.2.2")
	type state struct {
		backend                                            netmap.State // empty if the map lacks the backend
		offline, unreachable, leftBehind, removed, partial bool
	}
	mapIn := func(s state) *netmap.Map {
		db := &netmap.Service{VIP: vip}
		m := &netmap.Map{Self: "a", Services: map[string]*netmap.Service{"db": db}, Nodes: map[netmap.NodeID]*netmap.Node{"a": {}}}
		if s.backend != "" {
			db.Backends = []netmap.Backend{{Task: "old", Node: "b", Index: new(0), State: s.backend, Address: server, Own: true}}
		}
		if s.leftBehind {
			db.LeftBehind = []string{"old"}
		}
		if !s.removed {
			m.Nodes["b"] = &netmap.Node{Blocks: []netip.Prefix{netmap.BlockOf(server)}, Offline: s.offline}
		}
		if s.partial {
			m.Scope = &netmap.Scope{}
		}
		return m
	}
	dead, recovered := state{offline: true, unreachable: true}, state{leftBehind: true}
	for name, c := range map[string]struct {
		states  []state
		resetAt int // index in states, or -1
	}{
		"draining":                 {[]state{{backend: netmap.Draining}, {}}, -1},
		"cut off from the leader":  {[]state{{offline: true}}, -1},
		"cut off from this node":   {[]state{{backend: netmap.Ready, unreachable: true}}, -1},
		"dropped by a partial map": {[]state{{removed: true, partial: true}}, -1},
		"powered off":              {[]state{{backend: netmap.Ready, unreachable: true}, dead, dead}, 1},
		"powered off while idle":   {[]state{{offline: true}, dead}, 1},
		"removed":                  {[]state{{removed: true}, {removed: true}}, 0},
		"recovered":                {[]state{recovered, recovered}, 0},
		"recovered later":          {[]state{{offline: true}, {offline: true}, recovered}, 2},
	} {
		d := newLossDetector()
		d.observe(mapIn(state{backend: netmap.Ready}), nil)
		for i, s := range c.states {
			var unreachable map[netmap.NodeID]bool
			if s.unreachable {
				unreachable = map[netmap.NodeID]bool{"b": true}
			}
			lost := d.observe(mapIn(s), unreachable)
			if got := lost.serves(cluster.Flow{Destination: vip, Server: server}); got != (i == c.resetAt) {
				t.Errorf("%s: in step %d, the connection is reset: %v", name, i, got)
			}
			if lost.serves(cluster.Flow{Destination: vip, Server: netip.MustParseAddr("10.213.3.2")}) {
				t.Errorf("%s: in step %d, a connection to another instance is reset", name, i)
			}
		}
	}
}

func TestLostTaskOnTheHostNetworkSparesItsNeighbors(t *testing.T) {
	vip, node := netip.MustParseAddr("10.214.0.1"), netip.MustParseAddr("10.213.2.1")
	lost := lostTasks{backends: []formerBackend{{netmap.Backend{Address: node, Ports: []netmap.Port{{Target: 80}}}, vip}}}
	for flow, want := range map[cluster.Flow]bool{
		{Destination: vip, Server: node, ServerPort: 81}:  true,
		{Destination: node, Server: node, ServerPort: 80}: true,
		{Destination: node, Server: node, ServerPort: 81}: false,
	} {
		if got := lost.serves(flow); got != want {
			t.Errorf("%+v is reset: %v, want %v", flow, got, want)
		}
	}
}

func TestMapTellsWhichNodesTheLeaderCannotReach(t *testing.T) {
	w := newWorld(t)
	w.join("a", 1, "")
	isOffline := func() bool { w.update(); return w.builder.nodes.entries["a"].Offline }
	if isOffline() {
		t.Error("a registered node is offline")
	}
	w.commit(&registry.Op{Op: &registry.Op_MarkAgentUnreachable{
		MarkAgentUnreachable: &registry.MarkAgentUnreachable{AgentId: agentInfo("a").Id},
	}})
	if !isOffline() {
		t.Error("an unreachable node is not offline")
	}
}
