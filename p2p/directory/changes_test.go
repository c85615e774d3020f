package directory

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestChangedSinceListsEveryChangedMember(t *testing.T) {
	for seed := range uint64(20) {
		r, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e6, 0)
		d, copied := New("self", time.Second), map[identity.PeerID]string{}
		var seen uint64
		describe := func(n Node) string { return fmt.Sprint(n.Name, n.Alive) }
		for step := range 1000 {
			now = now.Add(100 * time.Millisecond)
			switch p := identity.PeerID(fmt.Sprint(r.IntN(10))); r.IntN(3) {
			case 0:
				if _, err := d.Apply(recorded(p, now, fmt.Sprint(step)), now); err != nil {
					t.Fatal(err)
				}
			case 1:
				d.RecordHeartbeat(p, time.Second, now)
			default:
				d.UpdateLiveness(now)
			}
			if r.IntN(1+10*int(seed)) > 0 { // the higher seeds fall behind the retained revisions
				continue
			}

			var changed []identity.PeerID
			changed, seen = d.ChangedSince(seen)
			for _, p := range changed {
				if n, known := d.SharedNode(p); known {
					copied[p] = describe(n)
				}
			}
			want := map[identity.PeerID]string{}
			for _, n := range d.SharedNodes() {
				want[n.Peer] = describe(n)
			}
			if !maps.Equal(copied, want) {
				t.Fatalf("seed %d, step %d: the changes led to %v, want %v", seed, step, copied, want)
			}
		}
		if limit := 2 * (d.Len() + minRecent); len(d.recent) > limit {
			t.Errorf("%d revisions are retained, want at most %d", len(d.recent), limit)
		}
	}
}

func TestChangedSinceOmitsUnchangedMembers(t *testing.T) {
	d, now := New("self", time.Second), time.Unix(1e6, 0)
	for i := range 1000 {
		if _, err := d.Apply(recorded(identity.PeerID(fmt.Sprint(i)), now, "name"), now); err != nil {
			t.Fatal(err)
		}
	}
	_, revision := d.ChangedSince(0)
	d.RecordHeartbeat("7", time.Second, now)
	if changed, _ := d.ChangedSince(revision); !slices.Equal(changed, []identity.PeerID{"7"}) {
		t.Errorf("got %v, want [7]", changed)
	}
}

func TestVersionFollowsTheOwnersOfAgents(t *testing.T) {
	d := New("self", time.Second)
	for i, want := range []bool{true, false} {
		before := d.Version()
		d.SetAgentOwners(map[string]identity.PeerID{"a-S1": "a"})
		if got := d.Version() > before; got != want {
			t.Errorf("call %d increased the version: %v, want %v", i, got, want)
		}
	}
}
