package subset

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// moveTowards returns a copy of m in which a random share of the entries is replaced with those of target.
func moveTowards(t *testing.T, r *rand.Rand, m, target *netmap.Map) *netmap.Map {
	changes, err := replica.Diff(m, target)
	if err != nil {
		t.Fatal(err)
	}
	share := pick(r, 0.005, 0.05, 0.5, 1)
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if r.Float64() > share {
			delete(changes, key)
		}
	}
	next, err := replica.Apply(m, changes)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// randomTarget returns a random map whose sites, ranges and ports vary more than those of randomMap.
func randomTarget(r *rand.Rand) *netmap.Map {
	m := randomMap(r.Uint64N(2))
	for i := range pick(r, 0, 50, 105) {
		m.Nodes[nodeID(i)].Site = "moved"
	}
	m.Nodes[nodeID(1)].Hostname, m.Nodes[nodeID(2)].TasksUnknown = pick(r, "a", "a.example.org"), r.IntN(2) == 0
	m.Ranges = pick(r, m.Ranges, netmap.Ranges{Tasks: m.Ranges.Tasks}, netmap.Ranges{VIPs: m.Ranges.VIPs})
	m.Groups = map[string]*netmap.Group{pick(r, "/a", "/b"): {}}
	addService(m, pick(r, "/com/a", "/com/b", "/org/a"))
	s, ports := addService(m, "/large", r.Perm(randomNodes)[:pick(r, 30, 60, 100)]...), pick(r, 1, 1, 2*maxPortSets)
	for i, b := range s.Backends {
		b.Ports[0].Virtual = uint16(i % ports)
	}
	return m
}

// lostUrgentContent reports whether a node or a ready task of old is missing or different in next.
func lostUrgentContent(old, next *list) bool {
	kept := map[uint64]bool{}
	for _, t := range next.tasks.Items() {
		kept[t.digest] = true
	}
	for _, n := range next.nodes.Items() {
		kept[n.entry.Digest()] = true
	}
	isLost := func(t *task) bool { return t.State == netmap.Ready && !kept[t.digest] }
	return slices.ContainsFunc(old.tasks.Items(), isLost) ||
		slices.ContainsFunc(old.nodes.Items(), func(n *node) bool { return !kept[n.entry.Digest()] })
}

func TestUpdatedIndexEqualsNewIndex(t *testing.T) {
	r, m := rand.New(rand.NewPCG(1, 3)), randomMap(0)
	x, old := indexOf(t, m), indexOf(t, m)
	describe := func(l *list) [6]int {
		return [6]int{int(l.digest), l.nodes.Len(), l.workloads.Len(), l.tasks.Len(), l.pools.Len(), len(l.labels)}
	}
	for step := range 40 {
		next, voters := moveTowards(t, r, m, randomTarget(r)), []netmap.NodeID{nodeID(pick(r, 0, 0, 0, 100))}
		table := tableOf(t, next)
		changed, want := x.Apply(replica.Compare(m, next), table, voters), NewIndex(next, table, voters)
		for topic := range union(x.lists, union(old.lists, want.lists)) {
			_, isChanged := changed[topic]
			if got := describe(x.get(topic)); got != describe(want.get(topic)) || isChanged != want.differs(old, topic) {
				t.Fatalf("step %d: %+v is %v (changed: %v), want %v", step, topic, got, isChanged, describe(want.get(topic)))
			}
		}
		for topic, urgent := range changed {
			if !urgent && lostUrgentContent(old.get(topic), x.get(topic)) {
				t.Fatalf("step %d: the change of %v does not count as urgent", step, topic)
			}
		}
		if len(x.lists) != len(want.lists) || len(x.pools) != len(want.pools) || len(x.workloads) != len(want.workloads) {
			t.Fatalf("step %d: the index keeps unused lists, pools or workloads", step)
		}
		m, old = next, want
	}
}

func TestFirstTaskAtASiteIsUrgentIfItsServiceHasAccessRules(t *testing.T) {
	for _, allowFrom := range [][]string{nil, {"/client"}} {
		build := func(nodes ...int) *netmap.Map {
			m := newMap(200, 1)
			addService(m, "/server", nodes...).AllowFrom = allowFrom
			return m
		}
		elsewhere := rand.Perm(100)
		m, next := build(elsewhere...), build(append(elsewhere, 150)...)
		x := indexOf(t, m)
		topics := mustSelect(t, x, nodeID(151)).Topics

		changed := x.Apply(replica.Compare(m, next), tableOf(t, next), voters)
		urgent := slices.ContainsFunc(topics, func(topic Topic) bool { return changed[topic] })
		if want := allowFrom != nil; urgent != want {
			t.Errorf("allowFrom %v: urgent for another node of the site = %v, want %v", allowFrom, urgent, want)
		}
	}
}
