package subset

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/network/replica"
	"muster/node/network/rules"
	"muster/p2p/tunnel"
)

// worker holds a partial map next to the whole one.
type worker struct {
	*testing.T
	random      *rand.Rand
	index       *Index
	whole, part *netmap.Map
}

// fetch gets keys from the leader or from a voter.
func (w *worker) fetch(keys ...netmap.Key) {
	if self := w.whole.Self; w.random.IntN(2) == 0 {
		w.part = Merge(w.part, decode(w.T, self, w.index.Lookup(self, keys)))
	} else {
		w.part = decode(w.T, self, mustSelect(w.T, w.index, self, append(keys, w.part.Scope.Keys...)...).Entries())
	}
}

func TestPartialMapDecidesAsTheWholeMap(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			r, m := rand.New(rand.NewPCG(seed, 1)), randomMap(seed)
			x := indexOf(t, m)
			for range 3 {
				m.Self = nodeID(r.IntN(randomNodes - 1))
				w := &worker{t, r, x, m, decode(t, m.Self, mustSelect(t, x, m.Self).Entries())}
				w.checkHeldServices()
				w.checkRules()
				s, sender := m.Workloads()[r.IntN(len(m.Services))], nodeID(r.IntN(randomNodes-1))
				keyID := tunnel.KeyID(m.Nodes[sender].Key)
				w.fetch(pick(r, netmap.NameKey(s.Name), m.Ranges.AddressKey(s.VIP)),
					pick(r, netmap.SenderKey(keyID[:]), m.Ranges.AddressKey(m.Nodes[sender].Address())))
				if w.part.Coverage(s.Name) == netmap.NameOnly || w.part.Nodes[sender] == nil {
					t.Fatalf("%s lacks %s or %s after a fetch", m.Self, s.Name, sender)
				}
				w.checkRules()
				w.checkEgress()
			}
		})
	}
}

func (w *worker) checkHeldServices() {
	for name, s := range w.whole.Services {
		inShop := slices.ContainsFunc(s.Backends, func(b netmap.Backend) bool { return w.whole.SameSite(b.Node) }) &&
			w.whole.Local().Site != "central"
		if (inShop || name == s.VIP.String() || len(s.Published) > 0) && w.part.Coverage(name) == netmap.NameOnly {
			w.Errorf("%s lacks %s", w.whole.Self, name)
		}
	}
}

func (w *worker) checkRules() {
	got, want := rules.Convert(w.part, rules.Conditions{}), rules.Convert(w.whole, rules.Conditions{})
	for name, s := range w.whole.Services {
		isService := func(v cluster.VIP) bool { return v.Address == s.VIP }
		i, coverage := slices.IndexFunc(got.VIPs, isService), w.part.Coverage(name)
		if i >= 0 != (coverage != netmap.NameOnly) {
			w.Fatalf("%s has the coverage %q, and its VIP has the index %d", name, coverage, i)
		}
		if i < 0 {
			continue
		}
		g, all := got.VIPs[i], want.VIPs[slices.IndexFunc(want.VIPs, isService)]
		if coverage == netmap.AllBackends && !reflect.DeepEqual(g, all) || !isSample(g.OtherPorts, all.OtherPorts) ||
			!isSample(backendsOf(g, 80), backendsOf(all, 80)) || !isSample(backendsOf(g, 81), backendsOf(all, 81)) {
			w.Errorf("%s on %s: got %v, want %v", name, w.whole.Self, g, all)
		}
	}
	if len(got.Restrictions) != len(want.Restrictions) {
		w.Fatalf("%s has %d restrictions, want %d", w.whole.Self, len(got.Restrictions), len(want.Restrictions))
	}
	for i, r := range want.Restrictions {
		// Only a source whose packets cannot arrive may be missing.
		want.Restrictions[i].Sources = slices.DeleteFunc(slices.Clone(r.Sources), func(ip netip.Addr) bool {
			return !slices.Contains(got.Restrictions[i].Sources, ip) && !w.canArrive(ip, r)
		})
	}
	if got.VIPs, want.VIPs, want.Partial = nil, nil, true; !reflect.DeepEqual(got, want) {
		w.Errorf("%s:\n got %+v\nwant %+v", w.whole.Self, got, want)
	}
}

func (w *worker) canArrive(source netip.Addr, r cluster.Restriction) bool {
	for id, n := range w.whole.Nodes {
		if n.Blocks[0].Contains(source) {
			return w.part.Nodes[id] != nil
		}
	}
	hasHostPort := func(b netmap.Backend) bool { return b.Address == r.Address && (!b.Own || b.Ports[0].Host != 0) }
	return w.whole.Ranges.Contains(source) ||
		slices.ContainsFunc(w.whole.Workloads(), func(s *netmap.Service) bool { return slices.ContainsFunc(s.Backends, hasHostPort) })
}

func backendsOf(v cluster.VIP, port uint16) []netip.AddrPort {
	if i := slices.IndexFunc(v.Ports, func(p cluster.VIPPort) bool { return p.Number == port }); i >= 0 {
		return v.Ports[i].Backends
	}
	return nil
}

func isSample[T comparable](sample, all []T) bool {
	return len(sample) > 0 == (len(all) > 0) && !slices.ContainsFunc(sample, func(v T) bool { return !slices.Contains(all, v) })
}

func (w *worker) checkEgress() {
	for range 6 {
		s := pick(w.random, w.whole.Workloads()...)
		if len(s.Backends) == 0 || w.whole.Nodes[s.Backends[0].Node] == nil {
			continue
		}
		b, client := s.Backends[0], pick(w.random, "/a/client", "/z/client")
		n, hostPort := w.whole.Nodes[b.Node], max(b.Ports[0].Host, b.Ports[0].Target)
		to := pick(w.random, netip.AddrPortFrom(b.Address, 80), netip.AddrPortFrom(n.Machine, hostPort),
			netip.AddrPortFrom(n.Address(), hostPort))
		if s.VIP.IsValid() && len(s.Backends) <= netmap.CellSize && w.random.IntN(2) == 0 {
			to = netip.AddrPortFrom(s.VIP, 80)
		}
		want := rules.Blocks(w.whole, client, to, false)
		for {
			got, keys := rules.Blocks(w.part, client, to, false), rules.ListenerKeys(w.part, to.Addr(), false)
			covered := w.part.Covers(keys...)
			if got != (want || !covered) {
				w.Errorf("%s to %s on %s: blocked = %v, with the whole map %v", client, to, w.whole.Self, got, want)
			}
			if covered {
				break
			}
			w.fetch(keys...)
		}
	}
}

func TestSelectionChangesOnlyWithItsTopics(t *testing.T) {
	for seed := range uint64(60) {
		r, m := rand.New(rand.NewPCG(seed, 2)), randomMap(seed)
		s, id := m.Workloads()[r.IntN(len(m.Services))], nodeID(r.IntN(randomNodes-1))
		pick(r,
			func() { delete(m.Services, s.Name) }, func() { delete(m.Nodes, id) },
			func() { s.Backends = s.Backends[len(s.Backends)/4:] }, func() { s.AllowFrom = []string{"/d"} },
			func() { m.Nodes[id].Site = "shop15" }, func() { m.Nodes[id].Hostname = "a.example.org" },
			func() { m.Nodes[id].Name = "renamed" }, func() { clear(m.JobTasks) },
			func() { m.Groups = map[string]*netmap.Group{"/a": {Isolated: true}} },
		)()
		versions := []*Index{indexOf(t, randomMap(seed)), indexOf(t, m)}
		old, next := versions[seed%2], versions[1-seed%2]
		for i := 0; i < randomNodes; i += 4 {
			key := pick(r, "", netmap.NameKey(s.Name), netmap.NameKey("3."+s.Name), netmap.HostKey(string(id)))
			before := mustSelect(t, old, nodeID(i), key)
			if slices.ContainsFunc(before.Topics, func(t Topic) bool { return next.differs(old, t) }) {
				continue
			}
			var held Held
			before.CopyTo(&held)
			if u, _ := mustSelect(t, next, nodeID(i), key).UpdateSince(&held); !u.Empty() {
				t.Errorf("seed %d: node %d would miss %v", seed, i, slices.Collect(maps.Keys(u.Entries)))
			}
		}
	}
}

// fleet returns a cluster with one service on every node, a published one, and a small service for every five nodes.
func fleet(nodes, central int) *netmap.Map {
	m := newMap(nodes, central)
	addService(m, "/logs", rand.Perm(nodes)...).AllowFrom = []string{"/logs"}
	addService(m, "/portal", 100, 150).Published = []route.Published{{Port: 80, Target: 80}}
	for i := 0; i < nodes; i += 5 {
		addService(m, fmt.Sprint("/team", i, "/web"), i, i+1)
	}
	return m
}

func TestSelectionDoesNotGrowWithTheCluster(t *testing.T) {
	for _, centralPercent := range []int{0, 100} {
		var bytes [2]int
		for i, nodes := range []int{250, 5000} {
			x := indexOf(t, fleet(nodes, nodes*centralPercent/100))
			for n := range 100 {
				for key, value := range mustSelect(t, x, nodeID(100+n), netmap.NameKey("logs.muster")).Entries() {
					bytes[i] += len(key) + len(value)
				}
			}
		}
		t.Logf("%d%% at one site: %d bytes at 250 nodes, %d at 5,000", centralPercent, bytes[0]/100, bytes[1]/100)
		if bytes[1]*10 > bytes[0]*13 {
			t.Error("the selection has grown by more than 30%")
		}
	}
}

func TestLargeSiteWithoutAVoterIsNotSplit(t *testing.T) {
	for nodes, wantPart := range map[int]bool{maxSiteNodes: true, maxSiteNodes + 10: false} {
		m := newMap(nodes, nodes)
		m.Nodes[voters[0]].Site = "cloud"
		s, isPart := indexOf(t, m).Select(nodeID(1), nil)
		if isPart != wantPart || isPart && len(decode(t, "", s.Entries()).Nodes) != nodes {
			t.Errorf("%d nodes: partial = %v with %d entries", nodes, isPart, len(s.Entries()))
		}
	}
}

func TestExposedTaskAcceptsAFewIngressNodesWithoutAFetch(t *testing.T) {
	for proxies, want := range map[int]bool{2: true, netmap.CellSize + 1: false} {
		m := newMap(100, 1)
		addService(m, "/web", 99).Routes = []netmap.Route{{Port: 80}}
		for i := range proxies {
			m.Nodes[nodeID(i)].Ingress = true
		}
		if got := decode(t, "", mustSelect(t, indexOf(t, m), nodeID(99)).Entries()).Nodes[nodeID(1)] != nil; got != want {
			t.Errorf("%d ingress nodes: in the map = %v, want %v", proxies, got, want)
		}
	}
}

func TestExposedTaskWithAllowFromGetsAllIngressNodes(t *testing.T) {
	m := newMap(100, 1)
	s := addService(m, "/web", 99)
	s.Routes, s.AllowFrom = []netmap.Route{{Port: 80}}, []string{"/shop"}
	for _, n := range m.Nodes {
		n.Ingress = true
	}
	if got := len(decode(t, "", mustSelect(t, indexOf(t, m), nodeID(99)).Entries()).Nodes); got != len(m.Nodes) {
		t.Errorf("the map has %d of %d ingress nodes", got, len(m.Nodes))
	}
}

func TestPublishedPortOfALargeLocalServiceNeedsNoFetch(t *testing.T) {
	m := newMap(100, 100)
	s := addService(m, "/web", rand.Perm(100)...)
	s.Published = []route.Published{{Port: 80, Target: 80}}
	if decode(t, "", mustSelect(t, indexOf(t, m), nodeID(99)).Entries()).Coverage(s.Name) == netmap.NameOnly {
		t.Error("the service's virtual IP is not usable")
	}
}

func TestNewNamesThatAScopeHasRuledOutChangeATopic(t *testing.T) {
	for name, change := range map[string]func(*netmap.Map){
		"group":     func(m *netmap.Map) { addService(m, "/dev/web") },
		"host name": func(m *netmap.Map) { m.Nodes[nodeID(50)].Hostname = "a.rack.example.org" },
	} {
		m := newMap(100, 1)
		m.Nodes[nodeID(50)].Hostname = "a.example.org"
		old := indexOf(t, m)
		topics := mustSelect(t, old, nodeID(99)).Topics
		change(m)
		if next := indexOf(t, m); !slices.ContainsFunc(topics, func(t Topic) bool { return next.differs(old, t) }) {
			t.Errorf("the worker would miss the new %s", name)
		}
	}
}

func BenchmarkIndex5000Nodes(b *testing.B) {
	m := fleet(5000, 2500)
	table := tableOf(b, m)
	for b.Loop() {
		NewIndex(m, table, voters)
	}
}

func TestEveryNodeHasTheSettingsOfGroups(t *testing.T) {
	m := newMap(100, 1)
	m.Groups = map[string]*netmap.Group{"/a": {Isolated: true}}
	if got := decode(t, "", mustSelect(t, indexOf(t, m), nodeID(99)).Entries()).Groups; !reflect.DeepEqual(got, m.Groups) {
		t.Errorf("got the groups %v, want /a", got)
	}
}

func TestManyPublishedServicesPreferTheWholeMap(t *testing.T) {
	for services, want := range map[int]bool{20: false, 200: true} {
		m := newMap(100, 1)
		for i := range services {
			addService(m, fmt.Sprint("/web", i), 1, 2).Published = []route.Published{{Port: 80, Target: 80}}
		}
		if got := mustSelect(t, indexOf(t, m), nodeID(99)).PreferWhole; got != want {
			t.Errorf("with %d services, PreferWhole is %t", services, got)
		}
	}
}

func TestUnchangedSelectionAllocatesNothingPerEntry(t *testing.T) {
	m := newMap(200, 1)
	for i := range 20 {
		addService(m, fmt.Sprint("/s", i), rand.Perm(200)...)
	}
	x, held, cache := indexOf(t, m), &Held{}, &Cache{}
	mustSelect(t, x, nodeID(100)).CopyTo(held)
	allocations := testing.AllocsPerRun(10, func() {
		s, _ := x.SelectCached(nodeID(100), nil, cache)
		defer s.Release()
		if u, _ := s.UpdateSince(held); !u.Empty() {
			t.Errorf("got the update %v", u)
		}
	})
	if allocations > 10 {
		t.Errorf("got %v allocations for %d entries, want at most 10", allocations, len(held.Part()))
	}
}

func TestDigestCoversEveryFieldOfAScope(t *testing.T) {
	for _, field := range []string{
		`"keys":["a"]`, `"services":{"a":"all"}`, `"spares":{"a":["b"]}`, `"domains":["a"]`, `"tlds":{"a":null}`,
		`"host_labels":1`, `"host_domains":["a"]`, `"cells":2`, `"tasks_unknown":true`,
	} {
		var s netmap.Scope
		err := json.Unmarshal([]byte("{"+field+"}"), &s)
		if err != nil || digestOfScope(&s) == digestOfScope(&netmap.Scope{}) {
			t.Errorf("%s does not change the digest (error: %v)", field, err)
		}
	}
	if n := reflect.TypeFor[netmap.Scope]().NumField(); n != 9 {
		t.Errorf("a scope has %d fields; add the new ones to digestOfScope and to this test", n)
	}
}

// withOneBackendChanged returns a copy of m in which one backend of each service has a random state.
func withOneBackendChanged(r *rand.Rand, m *netmap.Map) *netmap.Map {
	next := *m
	next.Services = maps.Clone(m.Services)
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		if s := m.Services[name].WithBackends(nil); len(s.Backends) > 0 {
			s.Backends[r.IntN(len(s.Backends))].State = pick(r, netmap.Ready, netmap.Unready)
			next.Services[name] = s
		}
	}
	return &next
}

func TestUpdateTurnsTheHeldPartIntoTheSelection(t *testing.T) {
	r, m := rand.New(rand.NewPCG(1, 4)), randomMap(0)
	table := tableOf(t, m)
	x, held, caches := NewIndex(m, table, voters), make([]Held, randomNodes/5), make([]Cache, randomNodes/5)
	for step, target := 0, m; step < 40; step++ {
		if step%8 == 0 {
			target = randomTarget(r)
		}
		next := withOneBackendChanged(r, m)
		if step%4 == 0 {
			next = moveTowards(t, r, m, target)
		}
		changes, err := replica.Diff(m, next)
		if err != nil {
			t.Fatal(err)
		}
		table = table.WithChanges(changes)
		x.Apply(replica.Compare(m, next), table, voters)
		m = next

		for i := range held {
			s, ok := x.SelectCached(nodeID(5*i), nil, &caches[i])
			if !ok {
				continue
			}
			full := mustSelect(t, x, nodeID(5*i))
			if len(full.Entries()) != s.Len() || !slices.Equal(s.Topics, full.Topics) {
				t.Fatalf("step %d, node %d: the cache changes the size or the topics", step, 5*i)
			}
			before := new(replica.Table).WithChanges(held[i].Part().Entries())
			got, _ := s.UpdateSince(&held[i])
			want := new(replica.Table).WithChanges(full.Entries()).UpdateSince(before)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("step %d, node %d: got %d changes, want %d", step, 5*i, len(got.Entries), len(want.Entries))
			}
			s.CopyTo(&held[i])
			s.Release()
		}
	}
}

// BenchmarkSelectGlobalServices selects for the workers of sites of ten, which all run 50 services.
func BenchmarkSelectGlobalServices(b *testing.B) {
	const nodes = 2000
	m := newMap(nodes, 1)
	for i := 1; i < nodes; i++ {
		m.Nodes[nodeID(i)].Site = fmt.Sprint(i / 10)
	}
	for i := range 50 {
		addService(m, fmt.Sprint("/shop/s", i), rand.Perm(nodes)...)
	}
	x, held, ids := indexOf(b, m), make([]Held, nodes), slices.Collect(maps.Keys(m.Nodes))
	caches := make([]Cache, nodes)
	update := func(i int) {
		s, _ := x.SelectCached(ids[i], nil, &caches[i])
		s.UpdateSince(&held[i])
		s.CopyTo(&held[i])
		s.Release()
	}
	for i := range nodes {
		update(i)
	}
	for i := 0; b.Loop(); i++ {
		update(i % nodes)
	}
}
