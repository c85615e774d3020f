package upgrade

import (
	"slices"
	"testing"

	"muster/node/fleet/release"
)

func TestReplacingAnUpgradeNamesNodesThatNoLongerCatchUp(t *testing.T) {
	node := func(name string, s release.State) release.NodeStatus {
		return release.NodeStatus{Peer: name, Name: name, State: s}
	}
	previous := release.Status{Nodes: []release.NodeStatus{
		node("a", release.Upgraded), node("b", release.Offline), node("c", release.Offline), node("d", release.Waiting),
	}}
	next := release.Status{Nodes: []release.NodeStatus{node("c", release.Offline)}}
	if got := droppedNodes(previous, next); !slices.Equal(got, []string{"b", "d"}) {
		t.Errorf("got %v, want b and d", got)
	}
}
