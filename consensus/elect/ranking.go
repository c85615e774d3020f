package elect

import (
	"cmp"
	"slices"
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
// those from a zone with fewer live voters, then those that have run longest.
func (t *tally) best(nodes []Node) []Node {
	zones := t.zones()
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(
			compareBool(a.Draining, b.Draining),
			compareBool(a.Relayed, b.Relayed),
			cmp.Compare(zones[a.Zone], zones[b.Zone]),
			a.Since.Compare(b.Since),
			cmp.Compare(a.ID, b.ID),
		)
	})
	return nodes
}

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
