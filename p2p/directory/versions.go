package directory

import (
	"time"

	"muster/p2p/identity"
)

const (
	IndexEach = 8 // size in bytes of one record's entry in an index
	MaxIndex  = IndexEach * MaxNodes
)

// Index returns a compact list of the records in this directory: the first IndexEach bytes of each record's digest.
func (d *Directory) Index() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]byte, 0, IndexEach*len(d.held))
	for sum := range d.held {
		all = append(all, sum[:IndexEach]...)
	}
	return all
}

// Except returns the leadership announcement, followed by all records that are not in a peer's index.
func (d *Directory) Except(index []byte) [][]byte {
	theirs := make(map[[IndexEach]byte]bool, len(index)/IndexEach)
	for ; len(index) >= IndexEach; index = index[IndexEach:] {
		theirs[[IndexEach]byte(index)] = true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var all [][]byte
	if d.leading != nil {
		all = append(all, d.leading.Raw)
	}
	for sum, p := range d.held {
		if !theirs[[IndexEach]byte(sum[:])] {
			all = append(all, d.entries[p].record.Raw)
		}
	}
	return all
}

// Version summarizes how up to date a directory is. It contains the sequence numbers of the announcements that last
// changed the directory, and ignores announcements that only repeated it.
type Version struct {
	Term   uint64 // term of the known leadership
	Led    uint64 // sequence number of the announcement that last changed the leadership
	Record uint64 // sequence number of the announcement that last changed the node's own record
}

// Version returns the version of this directory.
func (d *Directory) Version() Version {
	d.mu.Lock()
	defer d.mu.Unlock()
	var v Version
	if d.leading != nil {
		v.Term, v.Led = d.leading.Leadership.Term, d.leadershipSeq
	}
	if e := d.entries[d.self]; e != nil {
		v.Record = e.since
	}
	return v
}

// resyncInterval is the minimum time between syncs with a peer whose version has not changed. Even if some of its
// announcements were rejected, it would only send the same ones again.
const resyncInterval = time.Minute

// Misses reports whether this node should sync with a peer whose directory has the given version.
func (d *Directory) Misses(p identity.PeerID, theirs Version, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e != nil && e.syncedVersion == theirs && now.Sub(e.syncedAt) < resyncInterval {
		return false
	}
	if theirs.Record > 0 && (e == nil || e.record == nil || e.record.Sequence < theirs.Record) {
		return true
	}
	if d.leading == nil {
		return theirs.Term > 0
	}
	term := d.leading.Leadership.Term
	return theirs.Term > term || theirs.Term == term && theirs.Led > d.leading.Sequence
}

// Answered records that a sync has completed with a peer whose heartbeat reported the given version.
func (d *Directory) Answered(p identity.PeerID, theirs Version, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil {
		e.syncedVersion, e.syncedAt = theirs, now
	}
}
