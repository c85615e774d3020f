package peers

import (
	"reflect"
	"testing"

	"muster/p2p/host"
	"muster/p2p/identity"
)

func TestMembersWithOldReleasesAreNamed(t *testing.T) {
	nodes := []NodeView{{Peer: "known", Name: "a", Version: "3.0"}, {Peer: "upgraded", Alive: true}, {Peer: "down"}}
	old := map[identity.PeerID]host.OldReleaseError{
		"known": {Release: "1.0"}, "upgraded": {Release: "1.0"}, "unlisted": {Node: "b", Release: "1.1"},
	}
	want := []NodeView{
		{Peer: "known", Name: "a", Version: "1.0", TooOld: true}, {Peer: "upgraded", Alive: true}, {Peer: "down"},
		{Peer: "unlisted", Name: "b", Role: "voter", Version: "1.1", TooOld: true},
	}
	if got := markOldReleases(nodes, old, map[identity.PeerID]string{"unlisted": "voter"}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
