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

// canSpread reports whether there are enough nodes in enough zones for no zone to have a majority of the voters.
func (t *planner) canSpread() bool {
	seats, total := map[string]int{}, 0
	for _, n := range t.nodes {
		if n.Alive && n.Eligible && !n.Draining && seats[n.Zone] < quorum(t.target)-1 {
			seats[n.Zone]++
			total++
		}
	}
	return total >= t.target
}

// avoidableMajority reports whether a zone with the given number of voters holds a majority that could be avoided by
// spreading the voters across zones.
func (t *planner) avoidableMajority(voters int) bool {
	return t.spreadable && voters >= quorum(t.target)
}

// best sorts nodes in place, with the best candidate for a voter first, and returns them. In order of priority, it
// prefers a node that:
//
//   - is not draining;
//   - does not give its zone an avoidable majority of the voters;
//   - can be dialed directly by all nodes, because voters communicate constantly;
//   - is in a zone with fewer live voters;
//   - is closer to the leader;
//   - has the longer uptime.
func (t *planner) best(nodes []Node) []Node {
	zones := t.zones()
	givesMajority := func(n Node) bool {
		if m, _ := t.member(n.ID); m.Voter {
			return t.avoidableMajority(zones[n.Zone])
		}
		return t.avoidableMajority(zones[n.Zone] + 1)
	}
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(
			compareBool(a.Draining, b.Draining),
			compareBool(givesMajority(a), givesMajority(b)),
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

// muchCloser reports whether n has a clearly shorter round-trip time to the leader than the other node. Differences
// that could be caused by jitter are ignored.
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
