package subset

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/network/rules"
)

func TestSampleSurvivesTheLossOfASiteWithoutOverloadingTheOther(t *testing.T) {
	const central, clients = 400, 100
	m, nodes, lost := newMap(central+5+clients, central), []int{central}, map[netmap.NodeID]bool{}
	for i := range central {
		nodes, lost[nodeID(i)] = append(nodes, i), true
	}
	key := netmap.NameKey(addService(m, "/api", nodes...).Name)
	x, load := indexOf(t, m), map[netip.AddrPort]float64{}
	for i := range clients {
		self := nodeID(central + 5 + i)
		part := decode(t, self, mustSelect(t, x, self, key).Entries())
		if i%2 == 0 {
			part = Merge(decode(t, self, mustSelect(t, x, self).Entries()), decode(t, self, x.Lookup(self, []netmap.Key{key})))
		}
		if len(backendsOf(rules.Convert(part, rules.Conditions{Unreachable: lost}).VIPs[0], 80)) != 1 {
			t.Fatalf("%s does not use the remaining backend", self)
		}
		usual := rules.Convert(part, rules.Conditions{}).VIPs[0].Ports[0].Backends
		for _, b := range usual {
			load[b] += 1 / float64(len(usual))
		}
	}
	for b, l := range load {
		if factor := l / clients * central; factor > 3 {
			t.Errorf("%v gets %.1f times its share of the connections", b, factor)
		}
	}
}

func TestSampleAtOneSiteFollowsItsFutureSpares(t *testing.T) {
	m, nodes := newMap(105, 100), make([]int, 100)
	for i := range nodes {
		nodes[i] = i
	}
	key := netmap.NameKey(addService(m, "/api", nodes...).Name)
	topics := mustSelect(t, indexOf(t, m), nodeID(100), key).Topics
	pool := indexOf(t, m).get(topicKey{kind: servicePools, of: "api.muster"}.topic()).pools.Items()[0]
	if !slices.Contains(topics, topicKey{kind: sparePools, of: pool.name, site: "central"}.topic()) {
		t.Error("the worker would miss the first instance at another site")
	}
}

func TestGlobalServiceAdmitsItsGlobalClientWithoutAFetch(t *testing.T) {
	const nodes = 200
	m := newMap(nodes, 1)
	client := addService(m, "/client", rand.Perm(nodes)...)
	server := addService(m, "/server", rand.Perm(nodes)...)
	client.Allowed = true
	server.AllowFrom = []string{client.ID}
	x, self := indexOf(t, m), nodeID(100)

	part := decode(t, self, mustSelect(t, x, self, netmap.NameKey(server.Name)).Entries())
	for _, b := range part.Services[server.Name].Backends {
		if slices.Contains(voters, b.Node) { // a voter has the whole map
			continue
		}
		known := decode(t, b.Node, mustSelect(t, x, b.Node).Entries()).Services[client.Name].Backends
		if !slices.ContainsFunc(known, func(c netmap.Backend) bool { return c.Node == self }) {
			t.Errorf("the server on %s does not know the client on %s", b.Node, self)
		}
	}
}
