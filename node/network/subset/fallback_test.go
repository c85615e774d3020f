package subset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/rules"
)

const globalNodes = 250

// withGlobalService returns a cluster of small sites, with a service on every node.
func withGlobalService() (*netmap.Map, *netmap.Service) {
	m := newMap(globalNodes, 1)
	return m, addService(m, "/logs", rand.Perm(globalNodes)...)
}

func TestUnrequestedServiceHasFewBackendsButAllNodesOfItsCell(t *testing.T) {
	m, s := withGlobalService()
	x := indexOf(t, m)
	var held, requested int
	for i := 1; i < globalNodes; i++ {
		self := nodeID(i)
		part := decode(t, self, mustSelect(t, x, self).Entries())
		full := decode(t, self, mustSelect(t, x, self, netmap.NameKey(s.Name)).Entries())
		held += len(part.Services[s.Name].Backends)
		requested += len(full.Services[s.Name].Backends)

		for _, b := range s.Backends {
			inCell := b.Node.Cell(cellsFor(globalNodes)) == self.Cell(cellsFor(globalNodes))
			isUsed := slices.ContainsFunc(full.Services[s.Name].Backends, func(o netmap.Backend) bool {
				return o.Task == b.Task
			})
			if inCell && (!isUsed || part.Nodes[b.Node] == nil) {
				t.Fatalf("%s lacks the node %s, or its backend after a request", self, b.Node)
			}
		}
	}
	t.Logf("backends per node: %d, and %d after a request", held/globalNodes, requested/globalNodes)
	if held > requested/3 {
		t.Errorf("the nodes hold %d backends, want at most a third of %d", held, requested)
	}
}

func TestServiceWithAccessRulesComesWithItsWholeCell(t *testing.T) {
	m, s := withGlobalService()
	s.Allowed = true
	x, self := indexOf(t, m), nodeID(100)
	held := decode(t, self, mustSelect(t, x, self).Entries()).Services[s.Name].Backends
	want := decode(t, self, mustSelect(t, x, self, netmap.NameKey(s.Name)).Entries()).Services[s.Name].Backends
	if len(held) != len(want) {
		t.Errorf("the node holds %d backends, want the %d that a request returns", len(held), len(want))
	}
}

func TestFallbackSurvivesTheLossOfTheLocalSiteAndAnyOther(t *testing.T) {
	m, _ := withGlobalService()
	x := indexOf(t, m)
	for i := 5; i < globalNodes; i += 7 {
		part := decode(t, nodeID(i), mustSelect(t, x, nodeID(i)).Entries())
		for _, other := range part.Nodes {
			lost := map[netmap.NodeID]bool{}
			for id, n := range m.Nodes {
				lost[id] = n.Site == other.Site || part.SameSite(id)
			}
			if len(backendsOf(rules.Convert(part, rules.Conditions{Unreachable: lost}).VIPs[0], 80)) == 0 {
				t.Fatalf("%s has no backend without its own site and %s", part.Self, other.Site)
			}
		}
	}
}

func TestServerAdmitsAClientOfItsCellThatRunsAnotherService(t *testing.T) {
	m, logs := withGlobalService()
	logs.Allowed = true
	addService(m, "/db", 100).AllowFrom = []string{logs.ID}
	addService(m, "/metrics", rand.Perm(globalNodes)...)
	x, self := indexOf(t, m), nodeID(100)

	part := decode(t, self, mustSelect(t, x, self).Entries())
	for id := range part.Nodes {
		isOnNode := func(b netmap.Backend) bool { return b.Node == id }
		if !slices.ContainsFunc(part.Services[logs.Name].Backends, isOnNode) {
			t.Errorf("the server does not know the client on %s", id)
		}
	}
}

// urgentFor returns the nodes for which a change of m is urgent.
func urgentFor(t *testing.T, m, next *netmap.Map) (nodes []netmap.NodeID) {
	x, topics := indexOf(t, m), map[netmap.NodeID][]Topic{}
	for id := range m.Nodes {
		topics[id] = mustSelect(t, x, id).Topics
	}
	changed := x.Apply(replica.Compare(m, next), tableOf(t, next), voters)
	for id := range m.Nodes {
		if slices.ContainsFunc(topics[id], func(topic Topic) bool { return changed[topic] }) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func TestRemovalIsUrgentForExactlyTheNodesThatHoldTheEntry(t *testing.T) {
	m, s := withGlobalService()
	x, removed := indexOf(t, m), s.Backends[100]

	withoutTask, _ := withGlobalService()
	withoutTask.Services[s.Name].Backends = slices.Delete(slices.Clone(s.Backends), 100, 101)
	withoutNode := *withoutTask
	withoutNode.Nodes = maps.Clone(m.Nodes)
	delete(withoutNode.Nodes, removed.Node)

	for key, next := range map[string]*netmap.Map{
		replica.BackendKey(s.Name, removed.Task): withoutTask, replica.NodeKey(removed.Node): &withoutNode,
	} {
		urgent := urgentFor(t, m, next)
		for id := range m.Nodes {
			holds := mustSelect(t, x, id).Entries()[key] != nil
			if slices.Contains(urgent, id) != holds {
				t.Errorf("%s holds %s: %v, but its removal is urgent: %v", id, key, holds, !holds)
			}
		}
	}
}

func TestNamesOfALargeGroupAreFetchedOnDemand(t *testing.T) {
	build := func(services int) *netmap.Map {
		m := newMap(100, 1)
		addService(m, "/shop/web", 50)
		for i := 1; i < services; i++ {
			addService(m, fmt.Sprint("/shop/s", i))
		}
		return m
	}
	small, large := build(maxDomainNames), build(maxDomainNames+1)
	self := nodeID(50)

	if part := decode(t, self, mustSelect(t, indexOf(t, small), self).Entries()); len(part.Services) != maxDomainNames {
		t.Errorf("got %d services of a small group, want all", len(part.Services))
	}
	part := decode(t, self, mustSelect(t, indexOf(t, large), self).Entries())
	if len(part.Services) != 1 || len(part.Scope.Domains) != 0 || !part.Scope.RulesOut("example.com.shop.muster") {
		t.Errorf("got %d services and the scope %+v, want one and no domain", len(part.Services), part.Scope)
	}

	if !slices.Contains(urgentFor(t, large, small), self) {
		t.Error("the node misses that the group has become small")
	}
	if nodes := urgentFor(t, large, build(maxDomainNames+2)); len(nodes) > 0 {
		t.Errorf("another service of a large group is urgent for %v", nodes)
	}
}

func TestUpdateThatShrinksTheFallbackCannotWait(t *testing.T) {
	m, s := withGlobalService()
	r, shrunk := rand.New(rand.NewPCG(1, 5)), 0
	earlier, _ := withGlobalService()
	earlier.Services[s.Name].Backends = slices.DeleteFunc(slices.Clone(s.Backends), func(netmap.Backend) bool {
		return r.IntN(3) == 0
	})
	old, next := indexOf(t, earlier), indexOf(t, m)
	for id := range m.Nodes {
		var held Held
		mustSelect(t, old, id).CopyTo(&held)
		selection := mustSelect(t, next, id)
		u, _ := selection.UpdateSince(&held)
		for key, value := range u.Entries {
			if value != nil {
				continue
			}
			shrunk++
			if selection.CanWaitExceptForNewServices() {
				t.Fatalf("%s would keep using %s without following it", id, key)
			}
		}
	}
	if shrunk == 0 {
		t.Error("no fallback has shrunk")
	}
}

func TestOwnTaskConcernsANodeOnlyIfItNeedsFurtherEntries(t *testing.T) {
	const self, neighbor = 150, 151
	for i, test := range []struct {
		id     string
		other  int // a node that already runs the service
		change func(*netmap.Service)
		want   bool
	}{
		{"/shop/second", neighbor, func(*netmap.Service) {}, false},
		{"/shop/second", 199, func(*netmap.Service) {}, true},
		{"/other/second", neighbor, func(*netmap.Service) {}, true},
		{"/shop/second", neighbor, func(s *netmap.Service) { s.Allowed = true }, true},
		{"/shop/second", neighbor, func(s *netmap.Service) { s.Routes = []netmap.Route{{Port: 80}} }, true},
		{"/shop/second", neighbor, func(s *netmap.Service) { s.Compose = &netmap.Compose{Group: "/shop"} }, true},
	} {
		build := func(nodes ...int) *netmap.Map {
			m := newMap(200, 1)
			addService(m, "/shop/first", rand.Perm(200)...)
			test.change(addService(m, test.id, nodes...))
			return m
		}
		m, next := build(append(rand.Perm(100), test.other)...), build(append(rand.Perm(100), test.other, self)...)
		changed := indexOf(t, m).Apply(replica.Compare(m, next), tableOf(t, next), voters)
		if got := changed.HasNode(nodeID(self)); got != test.want {
			t.Errorf("case %d: the task concerns its node: %v, want %v", i, got, test.want)
		}
	}
}

func TestOwnTaskOfALargeGroupAlwaysConcernsItsNode(t *testing.T) {
	const self, neighbor = 150, 151
	build := func(nodes ...int) *netmap.Map {
		m := newMap(200, 1)
		addService(m, "/shop/first", rand.Perm(200)...)
		addService(m, "/shop/second", append(rand.Perm(100), nodes...)...)
		for i := range maxDomainNames {
			addService(m, fmt.Sprint("/shop/s", i))
		}
		return m
	}
	m, next := build(neighbor), build(neighbor, self)
	if !indexOf(t, m).Apply(replica.Compare(m, next), tableOf(t, next), voters).HasNode(nodeID(self)) {
		t.Error("the node may wait for the entry of its task's service")
	}
}

func TestHasNodeDoesNotAllocate(t *testing.T) {
	changed, id := ChangedTopics{1: true}, nodeID(1)
	if allocations := testing.AllocsPerRun(10, func() { changed.HasNode(id) }); allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}
