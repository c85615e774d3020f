package directory

import (
	"time"
)

// Announcements are repeated at these intervals, so that a lost message does no lasting harm.
const (
	LeadershipEvery   = 4 * time.Second
	recordEvery       = 30 * time.Second
	recordsPerSecond  = 10 // cluster-wide limit; above 300 nodes, each node announces less often
	meetingsPerSecond = 50

	// FirstMeeting is how soon a node repeats its record after connecting to a new peer. The delay returned by Meeting
	// is longer in clusters of more than ten nodes.
	FirstMeeting = 200 * time.Millisecond
)

// recordEvery returns the interval at which a node repeats its record. The interval grows with the cluster, so that the
// total rate stays within recordsPerSecond. The caller must hold d.mu.
func (d *Directory) recordEvery() time.Duration {
	return max(recordEvery, time.Duration(len(d.entries))*time.Second/recordsPerSecond)
}

// Interval returns the interval at which a node repeats its record.
func (d *Directory) Interval() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.recordEvery()
}

// Meeting returns the base delay for repeating this node's record after it connects to a new peer.
func (d *Directory) Meeting() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(FirstMeeting, time.Duration(len(d.entries))*time.Second/meetingsPerSecond)
}

// Own returns this node's latest announcements: its record and, if it is the leader, its leadership.
func (d *Directory) Own() (own [2]*Announcement) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[d.self]; e != nil {
		own[0] = e.record
	}
	if d.leading != nil && d.leading.Peer == d.self {
		own[1] = d.leading
	}
	return own
}
