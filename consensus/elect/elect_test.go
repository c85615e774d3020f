package elect

import (
	"math/rand"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestTargetIsOddAndAtMostNodeCount(t *testing.T) {
	for _, c := range []struct{ nodes, policy, want int }{
		{0, 3, 1}, {1, 3, 1}, {2, 3, 1}, {3, 3, 3}, {4, 3, 3}, {100, 3, 3},
		{3, 5, 3}, {4, 5, 3}, {5, 5, 5}, {9, 5, 5}, {9, 1, 1},
	} {
		if got := TargetVoters(c.nodes, c.policy); got != c.want {
			t.Errorf("Target(%d, %d) = %d, want %d", c.nodes, c.policy, got, c.want)
		}
	}
}

func TestNext(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	node := func(id string, since int) Node { return Node{ID: id, Alive: true, Eligible: true, Since: at(since)} }
	zone := func(n Node, z string) Node { n.Zone = z; return n }
	barred := func(n Node) Node { n.Eligible = false; return n }
	gone := func(n Node) Node { n.Alive = false; return n }
	voter := func(id string) Member { return Member{ID: id, Voter: true, Alive: true, CaughtUp: true} }
	standby := func(id string) Member { return Member{ID: id, Alive: true, CaughtUp: true} }
	dead := func(m Member) Member { m.Alive = false; return m }
	behind := func(m Member) Member { m.CaughtUp = false; return m }
	a, b, c, d, e := node("a", 1), node("b", 2), node("c", 3), node("d", 4), node("e", 5)

	for _, test := range []struct {
		name    string
		members []Member
		nodes   []Node
		want    Action
		node    string
	}{
		{"a single node needs no change", []Member{voter("a")}, []Node{a}, None, ""},
		{"the second node becomes a standby", []Member{voter("a")}, []Node{a, b}, AddStandby, "b"},
		{"two nodes have one voter", []Member{voter("a"), standby("b")}, []Node{a, b}, None, ""},
		{"no promotion until two standbys are ready", []Member{voter("a"), standby("b"), behind(standby("c"))}, []Node{a, b, c}, None, ""},
		{"the oldest is promoted first", []Member{voter("a"), standby("c"), standby("b")}, []Node{a, b, c}, Promote, "b"},
		{"with two voters, one ready standby is promoted", []Member{voter("a"), voter("b"), standby("c")}, []Node{a, b, c}, Promote, "c"},
		{"a zone without a voter takes priority over age", []Member{voter("a"), standby("b"), standby("c")},
			[]Node{zone(a, "x"), zone(b, "x"), zone(c, "y")}, Promote, "c"},
		{"a dead voter is removed when a standby is ready", []Member{voter("a"), dead(voter("b")), voter("c"), standby("d")},
			[]Node{a, gone(b), c, d}, Remove, "b"},
		{"a dead voter stays while none is ready", []Member{voter("a"), dead(voter("b")), voter("c"), behind(standby("d"))},
			[]Node{a, gone(b), c, d}, None, ""},
		{"a dead voter's successor first becomes a standby", []Member{voter("a"), dead(voter("b")), voter("c")},
			[]Node{a, gone(b), c, d}, AddStandby, "d"},
		{"without a quorum nothing is done", []Member{voter("a"), dead(voter("b")), dead(voter("c")), standby("d")},
			[]Node{a, gone(b), gone(c), d}, None, ""},
		{"with two of five dead one is removed", []Member{voter("a"), dead(voter("b")), dead(voter("c")), voter("d"), voter("e")},
			[]Node{a, gone(b), gone(c), d, e}, Remove, "b"},
		{"two voters without a standby are reduced to one",
			[]Member{voter("a"), voter("b")}, []Node{a, b}, Demote, "b"},
		{"a dead voter that is no longer eligible is removed", []Member{voter("a"), voter("b"), dead(voter("c"))},
			[]Node{a, b, barred(gone(c))}, Remove, "c"},
		{"a live voter that is no longer eligible is demoted", []Member{voter("a"), voter("b"), voter("c")},
			[]Node{a, barred(b), c}, Demote, "b"},
		{"a leader that is no longer eligible transfers leadership", []Member{voter("a"), voter("b"), voter("c")},
			[]Node{barred(a), b, c}, Transfer, "b"},
		{"an ineligible leader that is the only voter adds a successor", []Member{voter("a"), standby("b")},
			[]Node{barred(a), b}, Promote, "b"},
		{"an ineligible leader stays if there is no other node", []Member{voter("a"), dead(standby("b"))},
			[]Node{barred(a), gone(b)}, None, ""},
		{"a standby that is no longer eligible is removed",
			[]Member{voter("a"), standby("b")}, []Node{a, barred(b)}, Remove, "b"},
		{"a dead standby is replaced", []Member{voter("a"), dead(standby("b"))}, []Node{a, gone(b), c}, Remove, "b"},
		{"a dead standby stays if no node can replace it", []Member{voter("a"), dead(standby("b"))}, []Node{a, gone(b)}, None, ""},
		{"a member that is not in the directory yet counts as healthy", []Member{voter("a"), voter("b"), voter("c")}, nil, None, ""},
		{"the youngest surplus standby is removed first", []Member{voter("a"), voter("b"), voter("c"), standby("d"), standby("e"), standby("f")},
			[]Node{a, b, c, d, e, node("f", 6)}, Remove, "f"},
		{"a follower makes no changes", []Member{standby("a"), voter("b")}, []Node{a, b}, None, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := NextChange(View{Self: "a", Members: test.members, Nodes: test.nodes, Voters: 3, Standbys: 2})
			if got.Action != test.want || got.Node != test.node {
				t.Errorf("got %+v, want %s %s", got, test.want, test.node)
			}
			if got.Action != None && got.Reason == "" {
				t.Error("Next returned a membership change with an empty Reason")
			}
		})
	}
}

// step returns the view after applying a change.
func step(v View, c Change) View {
	members := append([]Member(nil), v.Members...)
	at := func() *Member {
		for i := range members {
			if members[i].ID == c.Node {
				return &members[i]
			}
		}
		return &Member{}
	}
	switch c.Action {
	case AddStandby:
		members = append(members, Member{ID: c.Node, Alive: true, CaughtUp: true})
	case Promote:
		at().Voter = true
	case Demote:
		at().Voter = false
	case Transfer:
		v.Self = c.Node
	case Remove:
		kept := members[:0]
		for _, m := range members {
			if m.ID != c.Node {
				kept = append(kept, m)
			}
		}
		members = kept
	}
	v.Members = members
	return v
}

func count(v View, ok func(Member) bool) (n int) {
	for _, m := range v.Members {
		if ok(m) {
			n++
		}
	}
	return n
}

func voters(v View) int { return count(v, func(m Member) bool { return m.Voter }) }
func live(v View) int   { return count(v, func(m Member) bool { return m.Voter && m.Alive }) }

func drawView(t *rapid.T) View {
	v := View{
		Voters:   rapid.SampledFrom([]int{1, 3, 5, 7}).Draw(t, "voters"),
		Standbys: rapid.IntRange(0, 3).Draw(t, "standbys"),
		Stable:   rapid.Bool().Draw(t, "calm"),
	}
	ids := []string{"a", "b", "c", "d", "e", "f", "g", "h", "i"}
	for _, id := range ids {
		alive := rapid.Float64Range(0, 1).Draw(t, "alive") < .7
		if rapid.Bool().Draw(t, "listed") {
			v.Nodes = append(v.Nodes, Node{
				ID: id, Alive: alive, Eligible: rapid.Float64Range(0, 1).Draw(t, "eligible") < .85,
				Since:    time.Unix(rapid.Int64Range(0, 3).Draw(t, "since"), 0),
				Zone:     rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "zone"),
				Draining: rapid.Float64Range(0, 1).Draw(t, "draining") < .2, Relayed: rapid.Float64Range(0, 1).Draw(t, "relayed") < .2,
				Reaches:   rapid.IntRange(0, 9).Draw(t, "reaches"),
				RoundTrip: rapid.SampledFrom([]time.Duration{0, 1, 30, 50, 200, 400}).Draw(t, "round trip") * time.Millisecond,
			})
		}
		if rapid.Bool().Draw(t, "member") {
			v.Members = append(v.Members, Member{
				ID: id, Alive: alive, Voter: rapid.Bool().Draw(t, "voter"), CaughtUp: alive && rapid.Bool().Draw(t, "caught up"),
			})
		}
	}
	var heads []string
	for _, m := range v.Members {
		if m.Voter && m.Alive {
			heads = append(heads, m.ID)
		}
	}
	v.Self = "a"
	if len(heads) > 0 {
		v.Self = rapid.SampledFrom(heads).Draw(t, "self")
	}
	return v
}

func TestChangesPreserveQuorumAndTerminate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		for n := 0; ; n++ {
			c := NextChange(v)
			shuffled := v
			shuffled.Members = append([]Member(nil), v.Members...)
			shuffled.Nodes = append([]Node(nil), v.Nodes...)
			r := rand.New(rand.NewSource(int64(n)))
			r.Shuffle(len(shuffled.Members), reflect.Swapper(shuffled.Members))
			r.Shuffle(len(shuffled.Nodes), reflect.Swapper(shuffled.Nodes))
			if again := NextChange(shuffled); again != c {
				t.Fatalf("Next returned %+v, but %+v after the nodes were shuffled; want the same change", c, again)
			}
			if c.Action == None {
				break
			}
			if live(v) < quorum(voters(v)) {
				t.Fatalf("Next proposed the change %+v although a majority of voters is down", c)
			}
			if (c.Action == Remove || c.Action == Demote) && c.Node == v.Self {
				t.Fatalf("the leader proposed to remove or demote itself: %+v", c)
			}
			v = step(v, c)
			if live(v) < quorum(voters(v)) || voters(v) == 0 {
				t.Fatalf("after the change %+v, only %d of %d voters are alive, want a majority", c, live(v), voters(v))
			}
			if n > 60 {
				t.Fatalf("the membership did not converge within 60 changes; last change: %+v", c)
			}
		}
	})
}

func TestHealthyClusterConvergesToTarget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 9).Draw(t, "nodes")
		v := View{Self: "a", Voters: rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "voters"), Standbys: rapid.IntRange(0, 3).Draw(t, "standbys")}
		for i := range n {
			v.Nodes = append(v.Nodes, Node{ID: string(rune('a' + i)), Alive: true, Eligible: true, Since: time.Unix(int64(i), 0)})
		}
		v.Members = []Member{{ID: "a", Voter: true, Alive: true, CaughtUp: true}}
		for c := NextChange(v); c.Action != None; c = NextChange(v) {
			v = step(v, c)
		}
		want := TargetVoters(n, v.Voters)
		if voters(v) != want || len(v.Members)-want != min(v.Standbys, n-want) {
			t.Fatalf("got %d voters and %d non-voters for %d nodes, want %d voters and %d non-voters",
				voters(v), len(v.Members)-voters(v), n, want, min(v.Standbys, n-want))
		}
	})
}

func TestNoZoneKeepsAnAvoidableMajority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := View{Self: "a", Voters: rapid.SampledFrom([]int{3, 5}).Draw(t, "voters"), Standbys: 2, Stable: true}
		v.Members = []Member{{ID: "a", Voter: true, Alive: true, CaughtUp: true}}
		zoneOf, nodesIn := map[string]string{}, map[string]int{}
		for i := range rapid.IntRange(3, 9).Draw(t, "nodes") { // the nodes join one at a time
			n := Node{
				ID: string(rune('a' + i)), Alive: true, Eligible: true, Relayed: rapid.Bool().Draw(t, "relayed"),
				Zone:      rapid.SampledFrom([]string{"hq", "cloud", "shop", ""}).Draw(t, "zone"),
				RoundTrip: rapid.SampledFrom([]time.Duration{1, 50, 400}).Draw(t, "round trip") * time.Millisecond,
			}
			v.Nodes, zoneOf[n.ID] = append(v.Nodes, n), n.Zone
			nodesIn[n.Zone]++
			for changes, c := 0, NextChange(v); c.Action != None; changes, c = changes+1, NextChange(v) {
				if v = step(v, c); changes > 60 {
					t.Fatalf("the membership did not converge within 60 changes; last change: %+v", c)
				}
			}
		}
		votersIn, seats := map[string]int{}, 0
		for _, m := range v.Members {
			if m.Voter {
				votersIn[zoneOf[m.ID]]++
			}
		}
		for _, n := range nodesIn {
			seats += min(n, voters(v)/2)
		}
		for zone, n := range votersIn {
			if n >= quorum(voters(v)) && seats >= voters(v) {
				t.Fatalf("zone %q has %d of %d voters, although the nodes per zone are %v", zone, n, voters(v), nodesIn)
			}
		}
	})
}
