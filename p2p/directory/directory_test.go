package directory

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

func led(term uint64, leader identity.PeerID, sequence uint64, voters ...identity.PeerID) *Announcement {
	return &Announcement{Peer: leader, Sequence: sequence, Leadership: &Leadership{Term: term, Leader: leader, Voters: voters}}
}

func TestWhichLeadershipWins(t *testing.T) {
	now := time.Unix(1000, 0)
	for name, tc := range map[string]struct {
		next *Announcement
		late time.Duration
		want error
	}{
		"newer term, a voter":                       {next: led(6, "b", 1, "a", "b", "c")},
		"newer term, same leader":                   {next: led(6, "a", 1, "a", "b")},
		"same term, newer announcement":             {next: led(5, "a", 11, "a", "b")},
		"same term, same announcement":              {next: led(5, "a", 10, "a", "b"), want: ErrStale},
		"same term, another leader":                 {next: led(5, "b", 99, "a", "b"), want: ErrStale},
		"older term":                                {next: led(4, "b", 99, "a", "b"), want: ErrStale},
		"newer term from a non-voter, leader alive": {next: led(9, "x", 1, "x"), want: ErrTakeover},
		"newer term from a non-voter, leader gone":  {next: led(9, "x", 1, "x"), late: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			d := New("me", time.Second)
			if _, err := d.Apply(led(5, "a", 10, "a", "b", "c"), now); err != nil {
				t.Fatal(err)
			}
			d.MarkConnected("a", now)
			if _, err := d.Apply(tc.next, now.Add(tc.late)); !errors.Is(err, tc.want) {
				t.Fatalf("got %v, want %v", err, tc.want)
			}
			want := tc.next.Leadership.Term
			if tc.want != nil {
				want = 5
			}
			if l, _ := d.Leadership(); l.Term != want {
				t.Errorf("term %d, want %d", l.Term, want)
			}
		})
	}
}

func recorded(p identity.PeerID, at time.Time, name string) *Announcement {
	return &Announcement{Peer: p, Sequence: uint64(at.UnixNano()), Record: &Record{Name: name}, Raw: []byte("x")}
}

func TestConnectionToALeaderThatCountsAsAliveIsAChange(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	for _, a := range []*Announcement{recorded("a", now, "a"), led(5, "a", 10, "a")} {
		if _, err := d.Apply(a, now); err != nil {
			t.Fatal(err)
		}
	}
	d.MarkConnected("a", now)
	d.MarkDisconnected("a", now) // it stays alive for a grace period
	changed := d.CoreChanged()
	d.MarkConnected("a", now)
	select {
	case <-changed:
	default:
		t.Error("got no notification, so links to the leader would wait for their backoff")
	}
}

func TestChangedIsClosedOnlyOnChange(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	if _, err := d.Apply(recorded("a", now, "a"), now); err != nil {
		t.Fatal(err)
	}
	changed := d.Changed()
	reported := func() bool {
		select {
		case <-changed:
			changed = d.Changed()
			return true
		default:
			return false
		}
	}
	if _, err := d.Apply(recorded("a", now.Add(time.Second), "a"), now); err != nil || reported() {
		t.Errorf("duplicate record: got %v, want no error and no notification", err)
	}
	if _, err := d.Apply(recorded("a", now, "old"), now); !errors.Is(err, ErrStale) || reported() {
		t.Errorf("older record: got %v, want ErrStale and no notification", err)
	}
	if _, err := d.Apply(recorded("a", now.Add(2*time.Second), "new"), now); err != nil || !reported() {
		t.Errorf("new name: got %v, want no error and a notification", err)
	}
	d.MarkConnected("a", now)
	if !reported() {
		t.Error("expected a change notification when the peer became alive, but got none")
	}
	d.RecordHeartbeat("a", time.Second, now)
	if reported() {
		t.Error("a heartbeat caused a change notification, want none")
	}
	d.UpdateLiveness(now)
	if reported() {
		t.Error("got a notification although nothing changed")
	}
	if d.UpdateLiveness(now.Add(1500 * time.Millisecond)); !reported() {
		t.Error("expected a change notification when the peer died, but got none")
	}
}

func TestLocalPauseDoesNotExpirePeers(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	if _, err := d.Apply(recorded("a", now, "a"), now); err != nil {
		t.Fatal(err)
	}
	d.UpdateLiveness(now)
	d.MarkConnected("a", now)
	now = now.Add(time.Hour) // simulate a pause of this process
	if silent, _ := d.UpdateLiveness(now); len(silent) > 0 {
		t.Errorf("Expire() reported %v as unresponsive after a local pause, want no peers", silent)
	}
	if n, _ := d.Node("a"); !n.Alive {
		t.Error("a peer was marked dead after this process was paused, want it to stay alive")
	}
	d.RecordHeartbeat("a", time.Second, now)
	if after := closedAfter(t, d, "a", now); after < 10*time.Second || after > time.Minute {
		t.Errorf("after a local pause, the connection to an unresponsive peer was closed after %s, want 10s to 1m",
			after)
	}
}

// closedAfter calls UpdateLiveness on schedule, and returns the time that passes until UpdateLiveness reports p as
// unresponsive.
func closedAfter(t *testing.T, d *Directory, p identity.PeerID, start time.Time) time.Duration {
	t.Helper()
	for now := start; now.Sub(start) < time.Hour; {
		silent, next := d.UpdateLiveness(now)
		if slices.Contains(silent, p) {
			return now.Sub(start)
		}
		now = next
	}
	t.Fatalf("expected the connection to peer %s to be closed, but it stayed open", p)
	return 0
}

func TestConnectionsAreClosedLaterWhenOverloadIsLikely(t *testing.T) {
	const size = 100
	for name, tc := range map[string]struct {
		silent      int // number of peers that stop responding, starting with peer 0
		leader      identity.PeerID
		least, most time.Duration
	}{
		"one worker":            {silent: 1, leader: "me", least: 2 * time.Second, most: 3 * time.Second},
		"a small site":          {silent: 20, leader: "me", least: 2 * time.Second, most: 3 * time.Second},
		"half of the cluster":   {silent: 50, leader: "me", least: 30 * time.Second, most: 33 * time.Second},
		"the leader, by worker": {silent: 1, leader: "0", least: 7 * time.Second, most: 9 * time.Second},
	} {
		now := time.Unix(10000, 0)
		d := New("me", time.Second)
		if _, err := d.Apply(led(1, tc.leader, 1, tc.leader), now); err != nil {
			t.Fatal(err)
		}
		for i := range size {
			p, holds := identity.PeerID(fmt.Sprint(i)), 2*time.Hour
			if i < tc.silent {
				holds = time.Second
			}
			d.MarkConnected(p, now)
			d.RecordHeartbeat(p, holds, now)
		}
		if after := closedAfter(t, d, "0", now); after < tc.least || after > tc.most {
			t.Errorf("%s: the connection was closed after %s, want between %s and %s", name, after, tc.least, tc.most)
		}
	}
}

func TestUnresponsiveNodesAreListedUntilTheyExpire(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	for i := range 65 {
		if _, err := d.Apply(recorded(identity.PeerID(fmt.Sprint(i)), now, "n"), now); err != nil {
			t.Fatal(err)
		}
	}
	if !d.Outdated(recorded("c", now.Add(-2*deleteAfter), "c"), now) {
		t.Error("Outdated() = false for a record from two hours ago, want true")
	}
	d.MarkConnected("0", now)
	if d.IsDown("0") || !d.IsDown("1") || d.IsDown("unknown") {
		t.Error("IsDown() must be true only for the known peer that is not connected")
	}
	d.MarkDisconnected("0", now)
	for step := time.Duration(0); step <= deleteAfter+time.Minute; step += time.Second {
		d.UpdateLiveness(now.Add(step))
		if step%time.Minute != 0 {
			continue
		}
		down := slices.DeleteFunc(d.SharedNodes(), func(n Node) bool { return n.Alive })
		if got := len(d.DownNodes()); got != len(down) {
			t.Fatalf("after %v, DownNodes() has %d nodes, want %d", step, got, len(down))
		}
	}
	if nodes := d.Nodes(); len(nodes) != 0 {
		t.Errorf("the directory still has nodes %+v after they expired, want none", nodes)
	}
}

// A connected peer's record must be accepted even if the peer's clock is hours ahead of or behind this node's.
func TestConnectedPeerIsAcceptedDespiteClockSkew(t *testing.T) {
	for _, skew := range []time.Duration{-3 * time.Hour, 3 * time.Hour} {
		now := time.Unix(1e6, 0)
		d := New("me", time.Second)
		d.MarkConnected("a", now)
		made := recorded("a", now.Add(skew), "a")
		if _, err := d.Apply(made, now); err != nil {
			t.Fatalf("record from a clock that is %s ahead was rejected: %v", skew, err)
		}
		d.MarkDisconnected("a", now)
		for range 3 * deleteAfter / time.Second { // the node must be deleted, but not too early
			if d.UpdateLiveness(now); len(d.Nodes()) == 0 {
				break
			}
			now = now.Add(time.Second)
		}
		if known := now.Sub(time.Unix(1e6, 0)); known < deleteAfter || known > deleteAfter+5*time.Minute {
			t.Errorf("a record from a clock that is %s ahead was retained for %s, want about %s",
				skew, known, deleteAfter)
		}
	}
}

func TestAnnouncementsAreBounded(t *testing.T) {
	many := make([]identity.PeerID, MaxVoters+1)
	for i := range many {
		many[i] = "a"
	}
	for name, a := range map[string]*Announcement{
		"nothing":               {Peer: "a"},
		"both":                  {Peer: "a", Record: &Record{Name: "n"}, Leadership: &Leadership{Leader: "a", Voters: []identity.PeerID{"a"}}},
		"no name":               {Peer: "a", Record: &Record{}},
		"control characters":    {Peer: "a", Record: &Record{Name: "a\x1b[31m"}},
		"no multiaddr":          {Peer: "a", Record: &Record{Name: "n"}, Addresses: []string{"10.0.0.1"}},
		"another's leadership":  {Peer: "b", Leadership: &Leadership{Leader: "a", Voters: []identity.PeerID{"a"}}},
		"leader is not a voter": {Peer: "a", Leadership: &Leadership{Leader: "a", Voters: []identity.PeerID{"b"}}},
		"too many voters":       {Peer: "a", Leadership: &Leadership{Leader: "a", Voters: many}},
	} {
		if a.check(nil) == nil {
			t.Errorf("%s: the announcement was accepted, want an error", name)
		}
	}
}

// Holds must return false for announcements that have been replaced or deleted.
func TestHoldsMatchesOnlyCurrentAnnouncements(t *testing.T) {
	now := time.Now()
	d := New("me", time.Second)
	record := func(sequence int, raw string) *Announcement {
		return &Announcement{Peer: "a", Sequence: uint64(now.UnixNano() + int64(sequence)), Record: &Record{Name: "a"}, Raw: []byte(raw)}
	}
	take := func(a *Announcement) {
		t.Helper()
		if _, err := d.Apply(a, now); err != nil {
			t.Fatal(err)
		}
	}
	want := func(raw string, held bool) {
		t.Helper()
		if d.HasAnnouncement([]byte(raw)) != held {
			t.Errorf("Holds(%s) = %t, want %t", raw, !held, held)
		}
	}
	want("one", false)
	take(record(1, "one"))
	want("one", true)
	take(record(2, "two"))
	want("one", false)
	want("two", true)
	leads := led(1, "b", 1, "b")
	leads.Raw = []byte("leads")
	take(leads)
	d.DeleteRecords([]identity.PeerID{"a"})
	want("leads", true)
	want("two", false)
	if len(d.held) != 0 {
		t.Errorf("the directory still holds %d announcement digests after ForgetAll, want 0", len(d.held))
	}
}

// A peer can have a directory entry but no record if its last heartbeat arrives while it is being removed. Such an
// entry must be deleted too.
func TestPeerWithoutRecordIsDeleted(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	d.RecordHeartbeat("gone", time.Second, now)
	d.UpdateLiveness(now.Add(deleteAfter / 2))
	d.UpdateLiveness(now.Add(deleteAfter + time.Minute))
	if n := d.Len(); n != 0 {
		t.Errorf("the directory has %d nodes, want 0", n)
	}
}

// A leadership announcement with a renewed certificate must replace the stored one. Otherwise the stored announcement
// would become unverifiable when its certificate expires.
func TestRenewedCertificateIsNews(t *testing.T) {
	now := time.Unix(1e6, 0)
	d := New("me", time.Second)
	for sequence, tc := range []struct {
		expires time.Duration
		news    bool
	}{{time.Hour, true}, {time.Hour, false}, {2 * time.Hour, true}} {
		a := led(1, "a", uint64(sequence), "a")
		a.Signer = &identity.Certificate{NotAfter: now.Add(tc.expires)}
		if news, err := d.Apply(a, now); err != nil || news != tc.news {
			t.Errorf("Apply(announcement %d) = %t, %v; want %t, nil", sequence, news, err, tc.news)
		}
	}
}
