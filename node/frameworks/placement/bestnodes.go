package placement

import (
	"iter"
	"slices"
	"time"
)

// BestNodes returns up to n nodes that the request allows, in the order in which Choose would prefer their offers if
// all had equal room. Among equal nodes it takes the first, and it stops reading as soon as no better ones can follow.
func (r *Request) BestNodes(now time.Time, nodes iter.Seq[*Node], n int) []*Node {
	type ranked struct {
		node *Node
		rank rank
	}
	var best []ranked
	var worst *rank // of the best n so far
	trim := func() {
		slices.SortStableFunc(best, func(a, b ranked) int { return a.rank.compare(b.rank) })
		if len(best) >= n && n > 0 {
			best = best[:n]
			worst = new(best[n-1].rank)
		}
	}

	perfect := 0
	for node := range nodes {
		next := r.rank(now, node)
		if worst != nil && next.compare(*worst) >= 0 {
			continue
		}
		if r.ExclusionReason(node) != "" || node.UnavailableDevice(r.App) != "" {
			continue
		}

		best = append(best, ranked{node, next})
		if next == (rank{}) {
			perfect++
		}
		if perfect == n {
			break
		}
		if len(best) == 2*n {
			trim()
		}
	}
	trim()

	out := make([]*Node, len(best))
	for at, b := range best {
		out[at] = b.node
	}
	return out
}
