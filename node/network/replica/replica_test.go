package replica

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"muster/node/netmap"
)

func drawMap(t *rapid.T) *netmap.Map {
	small := rapid.IntRange(0, 3)
	ip := func() netip.Addr { return netip.AddrFrom4([4]byte{10, 213, byte(small.Draw(t, "address")), 0}) }
	m := &netmap.Map{Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{}}
	if rapid.Bool().Draw(t, "has ranges") {
		m.Ranges.Tasks = []netip.Prefix{netip.PrefixFrom(ip(), 24)}
	}
	for _, id := range rapid.SliceOf(small).Draw(t, "nodes") {
		m.Nodes[netmap.NodeID(fmt.Sprint(id))] = &netmap.Node{Blocks: []netip.Prefix{netip.PrefixFrom(ip(), 24)}}
	}
	for _, id := range rapid.SliceOf(small).Draw(t, "services") {
		s := &netmap.Service{Name: fmt.Sprint(id, ".muster"), VIP: ip()}
		for task := range small.Draw(t, "backends") {
			s.Backends = append(s.Backends, netmap.Backend{Task: fmt.Sprint("task/", task), Address: ip()})
		}
		m.Services[s.Name] = s
	}
	m.Groups, m.JobTasks = map[string]*netmap.Group{}, map[string]*netmap.JobTask{}
	for _, n := range rapid.SliceOf(small).Draw(t, "groups") {
		id := fmt.Sprint("/", n)
		m.Groups[id] = &netmap.Group{HostNetwork: rapid.Bool().Draw(t, "host network")}
		m.JobTasks[fmt.Sprint(n)] = &netmap.JobTask{Address: ip(), Group: id}
	}
	return m
}

// copyOfMap is one node's copy of the network map, in both decoded and encoded form.
type copyOfMap struct {
	m     *netmap.Map
	table *Table
}

func (c *copyOfMap) set(t rapid.TB, m *netmap.Map) {
	changes, err := Diff(c.m, m)
	if err != nil {
		t.Fatal(err)
	}
	c.m, c.table = m, c.table.WithChanges(changes)
}

func (c *copyOfMap) receive(t rapid.TB, sent Update) {
	var u Update
	wire, err := json.Marshal(sent)
	if err == nil {
		err = json.Unmarshal(wire, &u)
	}
	if err != nil {
		t.Fatal(err)
	}
	changes := c.table.Changes(u)
	if c.m, err = Apply(c.m, changes); err != nil {
		t.Fatal(err)
	}
	c.table = c.table.WithChanges(changes)
}

func emptyCopy() *copyOfMap { return &copyOfMap{&netmap.Map{}, &Table{}} }

func TestFollowerConvergesOnTheLeadersMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		leader, follower, sent := emptyCopy(), emptyCopy(), &Table{}
		for range 8 {
			for range rapid.IntRange(0, 2).Draw(t, "versions") {
				leader.set(t, drawMap(t))
			}
			if rapid.Bool().Draw(t, "restart") { // the follower rebuilds its table from the saved map
				saved := follower.m
				follower = emptyCopy()
				follower.set(t, saved)
				follower.receive(t, leader.table.UpdateFromDigests(follower.table.Digests()))
			} else {
				follower.receive(t, leader.table.UpdateSince(sent))
			}
			sent = leader.table
			addresses := cmpopts.EquateComparable(netip.Prefix{}, netip.Addr{})
			if diff := cmp.Diff(leader.m, follower.m, addresses, cmpopts.EquateEmpty()); diff != "" {
				t.Fatalf("the follower's map differs from the leader's:\n%s", diff)
			}
			if u := leader.table.UpdateFromDigests(follower.table.Digests()); !u.Empty() {
				t.Fatalf("a follower with the current map would be sent %v on reconnecting, want nothing", u)
			}
		}
	})
}

func TestOnlyTheChangedBackendIsSent(t *testing.T) {
	build := func(state netmap.State) *netmap.Map {
		m := &netmap.Map{Services: map[string]*netmap.Service{}}
		for _, name := range []string{"db.muster", "web.muster"} {
			s := &netmap.Service{Name: name, VIP: netip.MustParseAddr("10.214.0.1")}
			for i := range 100 {
				s.Backends = append(s.Backends, netmap.Backend{Task: fmt.Sprintf("%03d", i), State: netmap.Ready})
			}
			m.Services[name] = s
		}
		m.Services["web.muster"].Backends[7].State = state
		return m
	}
	leader, follower := emptyCopy(), emptyCopy()
	leader.set(t, build(netmap.Ready))
	follower.receive(t, leader.table.UpdateSince(&Table{}))
	sent, before := leader.table, follower.m
	leader.set(t, build(netmap.Draining))
	u := leader.table.UpdateSince(sent)
	if follower.receive(t, u); len(u.Entries) != 1 {
		t.Errorf("the update has %d entries, want 1", len(u.Entries))
	}
	if follower.m.Services["db.muster"] != before.Services["db.muster"] {
		t.Error("the new map does not share the unchanged service with the old one")
	}
	if got := before.Services["web.muster"].Backends[7].State; got != netmap.Ready {
		t.Errorf("the update modified the old map: its backend is %s, want ready", got)
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add([]byte(`{"reset":[1,-1,64],"entries":{"ranges":{"tasks":["10.213.0.0/16"]},"n/a":{"blocks":["10.213.0.0/24"]}}}`))
	f.Add([]byte(`{"entries":{"s/a":{"vip":"10.214.0.1"},"b/a/t":{"task":"t"},"b/c":{},"s/d":null,"later":1}}`))
	f.Fuzz(func(t *testing.T, wire []byte) {
		var u Update
		if json.Unmarshal(wire, &u) != nil {
			return
		}
		m, err := Apply(&netmap.Map{}, new(Table).Changes(u))
		if err != nil {
			return
		}
		for _, n := range m.Nodes {
			if !n.Address().IsValid() {
				t.Errorf("accepted a node with blocks %v, which has no address", n.Blocks)
			}
		}
	})
}

func TestNewBackendOfProtectedServiceIsNotDelayed(t *testing.T) {
	for _, allowFrom := range [][]string{nil, {"/shop"}} {
		leader := emptyCopy()
		set := func(backends ...netmap.Backend) *Table {
			db := &netmap.Service{Name: "db", AllowFrom: allowFrom, Backends: backends}
			leader.set(t, &netmap.Map{Services: map[string]*netmap.Service{"db": db}})
			return leader.table
		}
		before, after := set(), set(netmap.Backend{Task: "new"})
		if got := before.CanWait(after.UpdateSince(before), "a"); got != (allowFrom == nil) {
			t.Errorf("with allowFrom %v, CanWait = %v", allowFrom, got)
		}
	}
}
