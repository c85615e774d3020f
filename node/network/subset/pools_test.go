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

func TestServiceAtTheSiteHasASmallSampleUntilItIsRequested(t *testing.T) {
	const nodes, siteSize = 1000, 5
	m := newMap(nodes, 1)
	name := addService(m, "/logs", rand.Perm(nodes)...).Name
	x, elsewhere := indexOf(t, m), 0
	for i := siteSize; i < nodes; i += 10 {
		small := decode(t, nodeID(i), mustSelect(t, x, nodeID(i)).Entries())
		requested := mustSelect(t, x, nodeID(i), netmap.NameKey(name))
		full := decode(t, nodeID(i), requested.Entries()).Services[name].Backends
		sites := map[string]bool{}
		for _, b := range small.Services[name].Backends {
			sites[m.Nodes[b.Node].Site] = true
			if !slices.ContainsFunc(full, func(other netmap.Backend) bool { return other.Task == b.Task }) {
				t.Errorf("%s loses the backend %s when it requests the service", nodeID(i), b.Task)
			}
		}
		if len(sites) < 2 || len(full) < netmap.CellSize/2 {
			t.Errorf("%s has backends at %d sites, and %d backends after a request", nodeID(i), len(sites), len(full))
		}
		elsewhere += len(small.Services[name].Backends) - siteSize
	}
	if mean := float64(elsewhere) / (nodes / 10); mean > 6 {
		t.Errorf("a worker holds %.1f backends of other sites, want at most 6", mean)
	}
}
