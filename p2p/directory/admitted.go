package directory

import (
	"maps"
	"time"

	"muster/p2p/identity"
)

// admittedFor is how long a node that has joined but not yet connected counts towards the size of the cluster.
const admittedFor = 2 * time.Minute

// RecordAdmission records on the leader that a node has joined, so that it counts toward the cluster size before it
// connects. Heartbeat intervals and timeouts depend on the size. Without this, thousands of nodes that join together
// would all use the short intervals of a small cluster.
func (d *Directory) RecordAdmission(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.entries[p] != nil || d.size() >= MaxNodes {
		return
	}
	if d.admitted == nil {
		d.admitted = map[identity.PeerID]time.Time{}
	}
	d.admitted[p] = now
	d.notifyChanged(p)
}

// expireAdmitted stops counting the nodes that have joined but not started. The caller must hold d.mu.
func (d *Directory) expireAdmitted(now time.Time) {
	before := len(d.admitted)
	maps.DeleteFunc(d.admitted, func(_ identity.PeerID, at time.Time) bool { return now.Sub(at) > admittedFor })
	if len(d.admitted) < before {
		d.notifyChanged("")
	}
}
