package network

import (
	"time"

	"muster/node/netmap/mapdelay"
)

// failoverGrace is the time that the nodes of a large cluster may need to reach a new leader. A node that has just
// learned of one is not cut off, so it need not connect to all nodes of its site.
type failoverGrace struct {
	term  uint64
	until time.Time
}

// observe records the latest announced term, and whether the node is following a leader. The first term starts no grace
// period, because it may be old. A node gets only one period until it has reached a leader again.
func (g *failoverGrace) observe(term uint64, clusterSize int, following bool) {
	switch {
	case term == g.term && following:
		g.until = time.Time{}
	case g.term != 0 && term > g.term && !g.used() && clusterSize > mapdelay.SmallCluster:
		g.until = time.Now().Add(mapdelay.For(clusterSize).FailoverGrace)
	}
	g.term = term
}

// used reports whether a period has begun, and the node has not reached a leader since.
func (g *failoverGrace) used() bool { return !g.until.IsZero() }

func (g *failoverGrace) active() bool { return time.Now().Before(g.until) }
