package directory

import (
	"time"
)

// How often what is announced is repeated, so that nothing rests on one message's arrival.
const (
	LeadershipEvery   = 4 * time.Second
	recordEvery       = 30 * time.Second
	recordsPerSecond  = 10 // at most, over all nodes: with more than 300 nodes each announces more rarely
	meetingsPerSecond = 50

	// FirstMeeting is how long after meeting someone a node announces its record again; with more
	// than ten nodes it does so later, too.
	FirstMeeting = 200 * time.Millisecond
)

// recordEvery is how often a node announces its record again: the more nodes,
// the rarer, so that all records together stay at ten a second. Called with the
// lock held.
func (d *Directory) recordEvery() time.Duration {
	return max(recordEvery, time.Duration(len(d.entries))*time.Second/recordsPerSecond)
}

// Interval is recordEvery for those who do not hold the lock.
func (d *Directory) Interval() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.recordEvery()
}

// Meeting is how long after meeting someone this node announces its record again.
func (d *Directory) Meeting() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(FirstMeeting, time.Duration(len(d.entries))*time.Second/meetingsPerSecond)
}

// Own are this node's latest announcements: its record and, if it leads, its leadership.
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
