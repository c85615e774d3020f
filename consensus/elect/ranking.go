package elect

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// zones returns the number of live voters in each zone.
func (t *planner) zones() map[string]int {
	zones := map[string]int{}
	for _, m := range t.Members {
		if m.Voter && m.Alive {
			zones[t.nodes[m.ID].Zone]++
		}
	}
	return zones
}

// best sorts nodes in place, best voter candidate first, and returns them. In order of priority, it prefers nodes that
// are not draining, that all nodes can dial directly (voters communicate constantly), whose zone has fewer live voters,
// that are close to the leader, and that have the longest uptime.
func (t *planner) best(nodes []Node) []Node {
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

// oneSite is the round-trip time below which all nodes count as equally close.
const oneSite = 20 * time.Millisecond

// distance returns the node's round-trip time on a logarithmic scale: 0 below oneSite, plus 1 for each doubling.
func (n Node) distance() int { return bits.Len64(uint64(n.RoundTrip / oneSite)) }

// muchCloser reports whether n is closer to the leader than the other node by more than jitter can explain.
func (n Node) muchCloser(than Node) bool { return n.RoundTrip > 0 && n.distance()+2 <= than.distance() }

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// worst returns the lowest-ranked of the nodes.
func (t *planner) worst(nodes []Node) Node {
	return t.best(nodes)[len(nodes)-1]
}
