package directory

import (
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestFormerPeersOutliveTheDirectory(t *testing.T) {
	var a FormerPeers
	now := time.Unix(1e9, 0)
	a.Note(map[identity.PeerID][]string{"old": {"1"}, "left": {"2"}}, now)
	now = now.Add(24 * time.Hour)
	known := map[identity.PeerID][]string{"here": {"3"}}
	a.Note(map[identity.PeerID][]string{"here": {"3"}, "gone": {"4"}}, now)
	a.Forget([]identity.PeerID{"left"})
	if got := a.Except(known, now); !slices.Equal(got, []identity.PeerID{"gone", "old"}) || a.Addresses("old")[0] != "1" {
		t.Errorf("got %v", got)
	}
	tried := map[identity.PeerID]bool{}
	for range 2 {
		for _, p := range Turn(a.Except(known, now), now) {
			tried[p] = true
		}
		now = now.Add(turnInterval)
	}
	if len(tried) != 2 {
		t.Errorf("tried %v", tried)
	}
	if got := a.Except(known, now.Add(formerPeerTTL-time.Hour)); !slices.Equal(got, []identity.PeerID{"gone"}) {
		t.Errorf("former peers a month later = %v, want [gone]", got)
	}
	if got := Turn(nil, now); got != nil {
		t.Errorf("nobody: %v", got)
	}
}
