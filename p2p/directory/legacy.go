package directory

import (
	"cmp"
	"slices"
	"time"

	"muster/p2p/identity"
)

// This file supports legacy nodes, which run a release that predates direct directory updates from the leader. Legacy
// nodes learn about the cluster only from announcements that are gossiped periodically.

const (
	LeadershipInterval = 4 * time.Second // interval at which legacy nodes expect the leader to repeat its announcement
	recordEvery        = 30 * time.Second
	recordsPerSecond   = 10 // cluster-wide limit; above 300 nodes, each node announces less often

	// LegacyFullMesh is the cluster size up to which a legacy node connects to every member.
	LegacyFullMesh = 64
)

// RecordInterval returns the interval at which legacy nodes expect a node to repeat its record.
func (d *Directory) RecordInterval() time.Duration {
	return max(recordEvery, time.Duration(d.Size())*time.Second/recordsPerSecond)
}

// Outdated reports whether a forwarded record is so old that its node may have left long ago. It returns false for a
// connected node, whose record can look old only because of clock skew.
func (d *Directory) Outdated(a *Announcement, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[a.Peer]
	return a.Record != nil && (e == nil || !e.connected) && now.Sub(a.issued()) > deleteAfter
}

// RecordGossip notes that a node's record has just arrived through gossip. A legacy leader does not report liveness, so
// in a large cluster such a record is the only evidence that an unconnected member is alive.
func (d *Directory) RecordGossip(p identity.PeerID, now time.Time) {
	holds := 5 * d.RecordInterval() / 2
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil && !e.connected && d.reporter == "" && d.leader() != d.self && d.size() > LegacyFullMesh {
		e.seen, e.until = now, now.Add(holds)
		d.updateLiveness(p, e, now)
	}
}

// Unresponsive returns the members that stopped responding most recently, at most maxSilent of them. The leader
// announces this list for legacy nodes, which would otherwise take 2.5 record intervals to notice a failure in a large
// cluster.
func (d *Directory) Unresponsive(now time.Time) (all []identity.PeerID) {
	within := 3 * d.RecordInterval()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size() <= LegacyFullMesh {
		return nil
	}
	for p, e := range d.entries {
		if p != d.self && e.record != nil && !e.isAlive && now.Sub(e.seen) < within {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(p, q identity.PeerID) int {
		return cmp.Or(d.entries[q].seen.Compare(d.entries[p].seen), cmp.Compare(p, q))
	})
	return all[:min(len(all), maxSilent)]
}

// Version summarizes how up to date a directory is. It contains the sequence numbers of the last announcements that
// changed the directory. Repeated announcements do not affect it.
type Version struct {
	Term          uint64 // term of the known leadership
	LeadershipSeq uint64 // sequence number of the announcement that last changed the leadership
	Record        uint64 // sequence number of the announcement that last changed the node's own record
}

// Version returns the version of this directory.
func (d *Directory) Version() Version {
	d.mu.Lock()
	defer d.mu.Unlock()
	var v Version
	if d.leading != nil {
		v.Term, v.LeadershipSeq = d.leading.Leadership.Term, d.leadershipSeq
	}
	if e := d.entries[d.self]; e != nil {
		v.Record = e.since
	}
	return v
}

// resyncInterval is the minimum time between directory syncs with a peer whose directory version has not changed. An
// earlier sync would only deliver the same announcements again.
const resyncInterval = time.Minute

// NeedsSync reports whether this node should sync with a peer whose directory has the given version.
func (d *Directory) NeedsSync(p identity.PeerID, theirs Version, now time.Time) bool {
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
	return theirs.Term > term || theirs.Term == term && theirs.LeadershipSeq > d.leading.Sequence
}

// RecordSync records that a directory sync with a peer has completed. The given version is the one that the peer had
// reported in its heartbeat.
func (d *Directory) RecordSync(p identity.PeerID, theirs Version, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil {
		e.syncedVersion, e.syncedAt = theirs, now
	}
}
