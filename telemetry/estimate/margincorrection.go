package estimate

import "math"

// correction is the margin adjustment that a node has learned for one resource from its prediction errors.
type correction struct {
	offset  float64 // added to the logarithm of the margin
	pending forecasts
}

// MarginOffsets aggregates the margin offsets that other nodes have learned.
type MarginOffsets struct {
	Nodes int
	Sum   Amounts // sum of the nodes' offsets
}

const (
	// learningRate is how much the margin offset grows after a prediction that was too low. It is small because a
	// larger margin leaves fewer resources for oversubscription.
	learningRate = 0.0075
	// maxOffset is the largest absolute value of an offset.
	maxOffset = 2.5
)

// learn adjusts the margin offset once for each prediction whose outcome is now known. A prediction that was too low
// raises the offset by a large step. Any other prediction lowers it by a small step. In the long run, the fraction of
// low predictions therefore matches the target for any workload (adaptive conformal inference).
func (l *Learned) learn(n *Node, k Kind) {
	c := &l.kinds[k]
	c.pending.resolve(n, k, func(short bool) {
		move := -l.target
		if short {
			move++
		}
		if offset := l.offset(k); short && offset < maxOffset || !short && offset > -maxOffset {
			c.offset = clampOffset(c.offset + learningRate*move)
		}
	})
}

// offset returns the margin offset to apply, which is the node's own offset plus a cluster-wide term. That term is the
// sum of all nodes' offsets, divided by the square root of the number of nodes.
//
// The division keeps the random noise in the term constant as the cluster grows. An error that all nodes share still
// adds up, so a larger cluster corrects such an error faster.
func (l *Learned) offset(k Kind) float64 {
	own := l.kinds[k].offset
	all := (own + l.peers.Sum[k]) / math.Sqrt(float64(1+l.peers.Nodes))
	return clampOffset(own + all)
}

func clampOffset(offset float64) float64 { return min(max(offset, -maxOffset), maxOffset) }

// Offset returns this node's own offsets, to be shared with other nodes.
func (l *Learned) Offset() Amounts {
	var out Amounts
	for k := range out {
		out[k] = l.kinds[k].offset
	}
	return out
}

// SetPeerOffsets sets the current margin offsets of all other nodes. The call is ignored if a sum is outside the range
// that the given number of nodes can produce.
func (l *Learned) SetPeerOffsets(peers MarginOffsets) {
	for _, sum := range peers.Sum {
		if !(math.Abs(sum) <= maxOffset*float64(peers.Nodes)) {
			return
		}
	}
	l.peers = peers
}

// ExchangeMarginOffsets gives each estimator the margin offsets of all the other estimators.
func ExchangeMarginOffsets(nodes []*Learned) {
	var sum Amounts
	for _, l := range nodes {
		for k, offset := range l.Offset() {
			sum[k] += offset
		}
	}
	for _, l := range nodes {
		peers := MarginOffsets{Nodes: len(nodes) - 1, Sum: sum}
		for k, offset := range l.Offset() {
			peers.Sum[k] -= offset
		}
		l.SetPeerOffsets(peers)
	}
}
