package directory

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"muster/p2p/identity"
)

// follower applies a leader's feed to its own directory.
type follower struct {
	*Directory
	cursor *Cursor
}

// The test applies random joins, record changes, node failures, voter changes and feed restarts. After each update, the
// follower must agree with the leader about every member in its feed, and must store no other members.
func TestFollowerMatchesLeader(t *testing.T) {
	for seed := range uint64(40) {
		r, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e6, 0)
		leader, f := New("leader", time.Second), follower{Directory: New("me", time.Second)}
		signed := map[string]*Announcement{}
		announce := func(a *Announcement) {
			a.Raw = fmt.Appendf(nil, "%d", len(signed))
			signed[string(a.Raw)] = a
			if _, err := leader.Apply(a, now); err != nil {
				t.Fatal(err)
			}
		}
		announce(recorded("leader", now, "leader"))
		announce(led(1, "leader", 1, "leader"))
		members := 1 + r.IntN(2*SmallCluster)
		for step := range uint64(150) {
			now = now.Add(time.Millisecond)
			switch p := identity.PeerID(fmt.Sprint(r.IntN(members))); r.IntN(12) {
			case 0:
				announce(led(1, "leader", 2+step, "leader", p))
			case 1, 2:
				leader.MarkDisconnected(p, now)
				leader.MarkUnreachable(p, now)
			case 3:
				f.RecordFeedClosed(now)
				f.cursor = nil
			default:
				announce(recorded(p, now, fmt.Sprint("name", step)))
				leader.MarkConnected(p, now)
			}
			if f.cursor == nil {
				f.cursor = NewCursor(r.IntN(2) == 0, f.Index())
			}
			if r.IntN(3) == 0 {
				continue // let changes accumulate before the next update
			}
			if u, news, _ := leader.NextUpdate(f.cursor, now); news {
				for _, raw := range u.Announcements {
					_, _ = f.ApplyFromLeader(signed[string(raw)], now) // repeated announcements fail with ErrStale
				}
				f.ApplyReports("leader", u, now)
			}
			if _, news, _ := leader.NextUpdate(f.cursor, now); news {
				t.Fatalf("seed %d, step %d: Advance() returned another update to an up-to-date follower, want none",
					seed, step)
			}
			for _, want := range leader.Nodes() {
				got, known := f.Node(want.Peer)
				covered := f.cursor.complete || leader.IsVoter(want.Peer)
				if known != covered || known && (got.Name != want.Name || want.Peer != "leader" && got.Alive != want.Alive) {
					t.Fatalf("seed %d, step %d: the follower's node record differs from the leader's (in the feed: "+
						"%t): got %+v, want %+v", seed, step, covered, got, want)
				}
			}
		}
	}
}

func TestReportsLapseWithoutALeader(t *testing.T) {
	now := time.Unix(1e6, 0)
	d := New("me", 2*time.Second)
	if _, err := d.Apply(recorded("a", now, "a"), now); err != nil {
		t.Fatal(err)
	}
	d.MarkConnected("leader", now)
	d.ApplyReports("leader", Update{Members: []Status{{Peer: "a", Alive: true}}, Complete: true}, now)
	for range 100 {
		now = now.Add(time.Second)
		d.RecordHeartbeat("leader", 2*time.Second, now)
		d.UpdateLiveness(now)
	}
	if n, _ := d.Node("a"); !n.Alive || !n.LastSeen.Equal(now) {
		t.Errorf("while the leader responds, the node has Alive = %t and was last seen %s ago, want alive and seen "+
			"just now", n.Alive, now.Sub(n.LastSeen))
	}
	for range 5 {
		now = now.Add(time.Second)
		d.UpdateLiveness(now)
	}
	if n, _ := d.Node("a"); n.Alive {
		t.Error("the node is still alive 5 s after the leader's last heartbeat, want the leader's report about it " +
			"to expire")
	}
}
