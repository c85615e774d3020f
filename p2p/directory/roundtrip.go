package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

// roundTrips are the latest to one member.
type roundTrips struct {
	took [12]time.Duration
	n    int // so many were noted
}

// fewTrips say nothing yet: a node that has just started is busy.
const fewTrips = 3

// shortest is the distance, 0 while it is not known. What goes beyond it is the machines' doing, or a lost packet's.
func (r *roundTrips) shortest() time.Duration {
	if r == nil || r.n < fewTrips {
		return 0
	}
	return slices.Min(r.took[:min(r.n, len(r.took))])
}

// NoteRoundTrip takes in how long a member took to answer.
func (d *Directory) NoteRoundTrip(p identity.PeerID, took time.Duration) {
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
