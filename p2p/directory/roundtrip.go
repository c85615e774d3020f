package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

// roundTrips is a ring buffer of the latest round-trip times to one member.
type roundTrips struct {
	took [12]time.Duration
	n    int // total number of samples recorded
}

// minSamples is the number of samples needed for an estimate. Early samples are unreliable, because a node is busy
// right after it starts.
const minSamples = 3

// shortest returns the minimum round-trip time, or 0 if there are too few samples. Any time above the minimum is caused
// by load or packet loss, not by distance.
func (r *roundTrips) shortest() time.Duration {
	if r == nil || r.n < minSamples {
		return 0
	}
	return slices.Min(r.took[:min(r.n, len(r.took))])
}

// RecordRoundTrip records a round-trip time to a member.
func (d *Directory) RecordRoundTrip(p identity.PeerID, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return
	}
	if e.trips == nil {
		e.trips = new(roundTrips)
	}
	e.trips.took[e.trips.n%len(e.trips.took)] = max(took, time.Microsecond)
	e.trips.n++
}
