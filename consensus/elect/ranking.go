package elect

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// zones are how many live voters each has.
func (t *tally) zones() map[string]int {
	zones := map[string]int{}
	for _, m := range t.Members {
		if m.Voter && m.Alive {
			zones[t.nodes[m.ID].Zone]++
		}
	}
	return zones
}

// best orders nodes by how much they are wanted beside the voters: those that stay
// first; then those that all nodes can dial, for voters speak to each other all the time; then
// those from a zone with fewer live voters, then those near the leader, then those that have run longest.
func (t *tally) best(nodes []Node) []Node {
	zones := t.zones()
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(
			compareBool(a.Draining, b.Draining),
			compareBool(a.Relayed, b.Relayed),
			cmp.Compare(zones[a.Zone], zones[b.Zone]),
			cmp.Compare(a.distance(), b.distance()),
			a.Since.Compare(b.Since),
			cmp.Compare(a.ID, b.ID),
		)
	})
	return nodes
}

// oneSite is the round trip below which all nodes are equally near.
const oneSite = 20 * time.Millisecond

// distance is how often the round trip to a node doubles beyond that of one site.
func (n Node) distance() int { return bits.Len64(uint64(n.RoundTrip / oneSite)) }

// farNearer says whether a node is known to be so much nearer than another that no jitter explains it.
func (n Node) farNearer(than Node) bool { return n.RoundTrip > 0 && n.distance()+2 <= than.distance() }

// compareBool puts false first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// worst is the node that is missed least.
func (t *tally) worst(nodes []Node) Node {
	return t.best(nodes)[len(nodes)-1]
}
