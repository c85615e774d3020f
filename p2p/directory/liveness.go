package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

// This file contains the Directory's failure detector. A member is alive if it responds to this node or if the leader
// reports that it responds.

const (
	linger      = time.Second // grace period for redialing a peer whose connection broke
	deleteAfter = time.Hour   // a node that has been unresponsive for this long is deleted
	// minRetention is the minimum time for which a received record is kept, however old it is. This gives the leader
	// time to report whether the node is alive.
	minRetention = time.Minute

	minCheckInterval  = 50 * time.Millisecond // minimum time between two calls of UpdateLiveness
	maxCheckInterval  = time.Second
	checkIntervalEach = 200 * time.Microsecond // raises the minimum per entry, because each call visits all entries

	ordinaryLag = 100 * time.Millisecond // scheduling delays up to this long do not extend the timeouts
)

// updateLiveness recomputes e.isAlive and notifies the watchers of a change. The caller must hold d.mu.
func (d *Directory) updateLiveness(p identity.PeerID, e *entry, now time.Time) {
	if alive := d.entryAlive(e, now); alive != e.isAlive {
		e.isAlive = alive
		if alive {
			delete(d.down, p)
		} else {
			d.down[p] = true
		}
		if e.record != nil {
			e.aliveRevision = d.notifyChanged(p)
		}
	}
	if e.report == reportedAlive && e.isAlive {
		e.seen = now
	}
}

func (d *Directory) entryAlive(e *entry, now time.Time) bool {
	return e.until.After(now) && e.report != reportedDead || e.report == reportedAlive && d.reportsUntil.After(now)
}

// Alive reports whether a node is alive.
func (d *Directory) Alive(p identity.PeerID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.aliveNow(p, now)
}

// CountResponding returns the number of members that this node can reach without a relay, including itself. The
// duration argument is a grace period. Members that stopped responding within that period still count.
func (d *Directory) CountResponding(recently time.Duration, now time.Time) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p, e := range d.entries {
		if e.record != nil && (e.until.Add(recently).After(now) && !e.relayed || p == d.self) {
			n++
		}
	}
	return n
}

// RecordHeartbeat records a heartbeat from a peer. The peer then counts as alive for the duration `holds`.
func (d *Directory) RecordHeartbeat(p identity.PeerID, holds time.Duration, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entryOf(p)
	if e.contacted && now.After(e.until) {
		e.lateAt = now
	}
	e.contacted = true
	d.contact(p, e, holds, now)
}

func (d *Directory) contact(p identity.PeerID, e *entry, holds time.Duration, now time.Time) {
	e.seen, e.lastContact, e.until = now, now, now.Add(d.lag.ExtendTimeout(holds, now))
	if e.report == reportedDead {
		e.report = unreported
	}
	if p == d.reporter {
		d.extendReports(e)
	}
	d.updateLiveness(p, e, now)
}

// ExpectHeartbeat records that the heartbeat interval of a responsive peer has changed, and that its next heartbeat is
// due within the given time.
func (d *Directory) ExpectHeartbeat(p identity.PeerID, within time.Duration, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil && e.connected && e.until.After(now) {
		e.until = now.Add(d.lag.ExtendTimeout(within, now))
	}
}

// MarkConnected records that a member has connected.
func (d *Directory) MarkConnected(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entryOf(p)
	if now.Sub(e.timedOutAt) < falseAlarmWindow {
		e.silence.falseAlarm(d.alive, now)
	}
	e.connected, e.contacted, e.timedOutAt = true, false, time.Time{}
	d.contact(p, e, d.alive, now)
	// Wake the links that wait for a connection to the leader. The leader may have counted as alive already, for
	// example because the previous leader reported it as alive.
	if d.leading != nil && d.leading.Leadership.Leader == p {
		d.notifyChanged(p)
	}
}

// SetRelayed records whether the connection to a member goes through a relay.
func (d *Directory) SetRelayed(p identity.PeerID, relayed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil {
		e.relayed = relayed
	}
}

// MarkDisconnected records that a peer's last connection has closed. The peer stays alive for a short grace period,
// because it may be redialed.
func (d *Directory) MarkDisconnected(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return
	}
	if e.connected = false; e.record == nil {
		d.deleteEntry(p)
		return
	}
	if limit := now.Add(linger); e.until.After(limit) {
		e.until = limit
	}
}

// MarkUnreachable records that a disconnected peer could not be dialed, which ends its grace period.
func (d *Directory) MarkUnreachable(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil && !e.connected && e.until.After(now) {
		e.until = now
		d.updateLiveness(p, e, now)
	}
}

// ExtendTimeout returns timeout plus a margin for this process's recent scheduling delay.
func (d *Directory) ExtendTimeout(timeout time.Duration) time.Duration {
	return d.lag.ExtendTimeout(timeout, time.Now())
}

// UpdateLiveness re-evaluates the liveness of all nodes. It returns the connected peers that have been unresponsive for
// too long, and the time at which to call UpdateLiveness next.
//
// A late call means that this process was paused or starved of CPU. The delay is then not counted against any peer, and
// timeouts are extended for a while.
func (d *Directory) UpdateLiveness(now time.Time) (silent []identity.PeerID, next time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lost := time.Duration(0)
	if !d.nextCheck.IsZero() && now.After(d.nextCheck) {
		lost = now.Sub(d.nextCheck)
		if lost > ordinaryLag {
			d.lag.Observe(d.nextCheck, now)
		}
		if lost > maxCheckInterval {
			lost += maxCheckInterval // allow time to read the heartbeats that have queued up
		}
		d.reportsUntil, d.leadsUntil = d.reportsUntil.Add(lost), d.leadsUntil.Add(lost)
	}
	if d.leader() == d.self && now.Sub(d.leaderSince) > sizeSettlesAfter && d.reportedSize > 0 {
		d.reportedSize = 0
		d.notifyChanged("")
	}
	d.expireAdmitted(now)
	next = now.Add(maxCheckInterval)
	var overdue []identity.PeerID
	var peers peerCounts
	for p, e := range d.entries {
		if p == d.self {
			continue
		}
		if e.connected {
			e.until = e.until.Add(lost)
			peers.add(e, now)
		}
		// Discard an expired liveness report only if the connection to the leader has ended. If the connection has
		// merely stalled, updates may resume.
		if e.report == reportedAlive && d.reporter == "" && !d.reportsUntil.After(now) {
			e.report = unreported
		}
		d.updateLiveness(p, e, now)
		switch {
		case e.until.After(now):
			next = earlier(next, e.until)
		case e.connected:
			overdue = append(overdue, p)
		case e.isAlive || now.Sub(e.learned) < minRetention || slices.Contains(d.voters, p):
		case now.Sub(e.seen) > deleteAfter, d.reporter != "" && !d.complete:
			// Delete the entry. Either the node has been unresponsive for too long, or the leader no longer sends
			// updates about it.
			d.deleteEntry(p)
		}
	}
	d.updateLed(now)
	for _, p := range overdue {
		e := d.entries[p]
		if closeAt := e.until.Add(d.closeTimeout(p, peers, now)); now.Before(closeAt) {
			next = earlier(next, closeAt)
		} else {
			silent, e.timedOutAt = append(silent, p), now
		}
	}
	forSize := min(time.Duration(len(d.entries))*checkIntervalEach, maxCheckInterval)
	d.nextCheck = later(next, now.Add(max(minCheckInterval, forSize)))
	return silent, d.nextCheck
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
