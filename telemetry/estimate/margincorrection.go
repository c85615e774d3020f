package estimate

import "math"

// correction is what a node learned of one resource from its own errors.
type correction struct {
	offset  float64 // on the logarithm of the margin
	pending forecasts
}

// Offsets are those of other nodes.
type Offsets struct {
	Nodes int
	Sum   Amounts // over the nodes
}

const (
	// pace is by how much one miss moves the offset. It is slow, since each miss is paid for
	// with what could be lent.
	pace = 0.0075
	// widest bounds offsets, up and down.
	widest = 2.5
)

// learn moves the offset once for each prediction that is decided: up by a lot if
// it fell short, down by a little if not, so that in the long run the target is met
// whatever the tasks do (adaptive conformal inference).
func (l *Learned) learn(n *Node, k Kind) {
	c := &l.kinds[k]
	c.pending.decide(n, k, func(short bool) {
		move := -l.target
		if short {
			move++
		}
		if offset := l.offset(k); short && offset < widest || !short && offset > -widest {
			c.offset = bounded(c.offset + pace*move)
		}
	})
}

// offset is the node's own, and that of all nodes together. Chance makes the sum of many
// grow by the root of their number only, so it is divided by that: the more nodes, the
// sooner they follow what is true of all.
func (l *Learned) offset(k Kind) float64 {
	own := l.kinds[k].offset
	all := (own + l.peers.Sum[k]) / math.Sqrt(float64(1+l.peers.Nodes))
	return bounded(own + all)
}

func bounded(offset float64) float64 { return min(max(offset, -widest), widest) }

// Offset is this node's own, for others to know.
func (l *Learned) Offset() Amounts {
	var out Amounts
	for k := range out {
		out[k] = l.kinds[k].offset
	}
	return out
}

// SetPeers takes the offsets of all other nodes as they are by now. What cannot be a sum
// of offsets changes nothing.
func (l *Learned) SetPeers(peers Offsets) {
	for _, sum := range peers.Sum {
		if !(math.Abs(sum) <= widest*float64(peers.Nodes)) {
			return
		}
	}
	l.peers = peers
}

// ShareOffsets lets nodes know of each other.
func ShareOffsets(nodes []*Learned) {
	var sum Amounts
	for _, l := range nodes {
		for k, offset := range l.Offset() {
			sum[k] += offset
		}
	}
	for _, l := range nodes {
		peers := Offsets{Nodes: len(nodes) - 1, Sum: sum}
		for k, offset := range l.Offset() {
			peers.Sum[k] -= offset
		}
		l.SetPeers(peers)
	}
}
