package directory

import (
	"cmp"
	"slices"
	"time"

	"muster/p2p/identity"
)

// This file contains the Directory's failure detector.

const (
	linger      = time.Second // grace period for redialing a peer whose connection broke
	deleteAfter = time.Hour   // a node that has been unresponsive for this long is deleted
)

// updateLiveness recomputes e.isAlive and reports whether watchers must be notified. The caller must hold d.mu.
func (d *Directory) updateLiveness(e *entry, now time.Time) bool {
	alive := d.entryAlive(e, now)
	changed := alive != e.isAlive
	e.isAlive = alive
	return changed && e.record != nil
}

// entryAlive reports whether a node is alive. A node that responds to heartbeats is alive. In overlay mode, where most
// nodes are not connected, so is a node that has announced itself recently, unless the leader reports it as
// unresponsive.
func (d *Directory) entryAlive(e *entry, now time.Time) bool {
	return e.until.After(now) || d.overlay && !e.connected && !e.missed && e.heard.Add(5*d.recordEvery()/2).After(now)
}

// Silent returns the members that have stopped responding but that other nodes may still consider alive. It is called
// on the leader, which is connected to every member.
//
// Because the leader announces this list, all nodes learn of a machine's power loss at most 4 s after the leader does.
// Members beyond the first maxSilent are detected only after 2.5 record intervals: 75 s with up to 300 nodes, and 250 s
// with 1,000. Other nodes do not dial a listed member to check for themselves, because a thousand nodes would all do so
// at the same time.
func (d *Directory) Silent(now time.Time) (all []identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.overlay {
		return nil
	}
	for p, e := range d.entries {
		if p != d.self && e.record != nil && !d.entryAlive(e, now) && now.Sub(e.seen) < 3*d.recordEvery() {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(p, q identity.PeerID) int {
		return cmp.Or(d.entries[q].seen.Compare(d.entries[p].seen), cmp.Compare(p, q))
	})
	return all[:min(len(all), maxSilent)]
}

// applySilentList replaces the leader's previous list of unresponsive members with the new one, and reports whether any
// node's liveness changed. The caller must hold d.mu.
func (d *Directory) applySilentList(before, now []identity.PeerID, at time.Time) (changed bool) {
	for i, p := range slices.Concat(before, now) {
		if e := d.entries[p]; e != nil {
			e.missed = i >= len(before)
		}
	}
	for _, p := range slices.Concat(before, now) {
		if e := d.entries[p]; e != nil && d.updateLiveness(e, at) {
			changed = true
		}
	}
	return changed
}

// Living returns the liveness of every node whose record is known.
func (d *Directory) Living(now time.Time) map[identity.PeerID]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[identity.PeerID]bool, len(d.entries))
	for p, e := range d.entries {
		if e.record != nil {
			all[p] = d.entryAlive(e, now)
		}
	}
	return all
}

func (d *Directory) entryOf(p identity.PeerID) *entry {
	e := d.entries[p]
	if e == nil {
		e = new(entry)
		d.entries[p] = e
	}
	return e
}

// Contact records a sign of life from a peer, which then counts as alive for the duration holds.
func (d *Directory) Contact(p identity.PeerID, holds time.Duration, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entryOf(p)
	if e.seen = now; e.until.Before(now.Add(holds)) {
		e.until = now.Add(holds)
	}
	if d.updateLiveness(e, now) {
		d.notifyChanged()
	}
}

// Connected records that a member has connected.
func (d *Directory) Connected(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	e := d.entryOf(p)
	if now.Sub(e.timedOutAt) < falseAlarmWindow {
		d.silence.falseAlarm(now)
	}
	e.connected, e.timedOutAt = true, time.Time{}
	e.failed, e.failedAlive, e.gossipSightings = false, false, 0
	d.mu.Unlock()
	d.Contact(p, d.alive, now)
}

// Disconnected records that a peer's last connection has closed. The peer stays alive for a short grace period, because
// it may be redialed.
func (d *Directory) Disconnected(p identity.PeerID, now time.Time) {
	d.markDisconnected(p, now.Add(linger), now)
}

// Unreachable records that a disconnected peer could not be dialed. It reports whether this is the first failure since
// the peer was last connected.
func (d *Directory) Unreachable(p identity.PeerID, now time.Time) (news bool) {
	d.markDisconnected(p, now, now)
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return false
	}
	news = !e.failed
	e.failed, e.failedAlive = true, e.gossipSightings >= minGossipSightings
	return news
}

func (d *Directory) markDisconnected(p identity.PeerID, until, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return
	}
	e.connected = false
	if e.record == nil {
		d.deleteEntry(p)
		return
	}
	e.heard = time.Time{}
	if e.until.After(until) {
		e.until = until
	}
	if d.updateLiveness(e, now) {
		d.notifyChanged()
	}
}

const maxDoubtful = 16 // maximum number of nodes that Doubtful returns

// Doubtful returns some nodes that were seen recently but are not responding now. In overlay mode a broken connection
// does not mean that the node has failed, so the caller dials these nodes to find out.
func (d *Directory) Doubtful(now time.Time) (some []identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.overlay {
		return nil
	}
	for p, e := range d.entries {
		if len(some) == maxDoubtful {
			break
		}
		if p != d.self && e.record != nil && !e.missed && !d.entryAlive(e, now) && now.Sub(e.seen) < 5*d.recordEvery()/2 {
			some = append(some, p)
		}
	}
	return some
}

// Among reports whether the directory is in overlay mode (many), and whether a and b are both voters.
func (d *Directory) Among(a, b identity.PeerID) (many, voters bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading != nil {
		all := d.leading.Leadership.Voters
		voters = slices.Contains(all, a) && slices.Contains(all, b)
	}
	return d.overlay, voters
}

// SetOverlay turns overlay mode on or off. In overlay mode, the cluster is too large to be fully connected, and the
// liveness of unconnected nodes is inferred from gossip.
func (d *Directory) SetOverlay(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overlay = on
}

// Expire re-evaluates the liveness of all nodes. It returns the connected peers that have been unresponsive for too
// long, and the time of the next call. If a call comes much later than requested, this process itself was paused (by
// SIGSTOP or a suspended machine), and the lost time is not counted against any peer.
func (d *Directory) Expire(now time.Time) (silent []identity.PeerID, next time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next = now.Add(maxPause)
	lost := time.Duration(0)
	if !d.checked.IsZero() && now.Sub(d.checked) > 2*maxPause {
		lost = now.Sub(d.checked)
	}
	d.checked = now
	changed := false
	for p, e := range d.entries {
		if p == d.self {
			continue
		}
		if lost > 0 && e.isAlive {
			e.until = e.until.Add(lost)
		}
		changed = d.updateLiveness(e, now) || changed
		switch {
		case e.isAlive && e.until.After(now) && e.until.Before(next):
			next = e.until
		case e.connected && now.Sub(e.until) > d.silence.now(now):
			silent = append(silent, p)
			e.timedOutAt = now
		case !e.connected && !e.isAlive && now.Sub(e.seen) > deleteAfter:
			d.deleteEntry(p)
			changed = true
		}
	}
	if changed {
		d.notifyChanged()
	}
	if earliest := now.Add(MinPause); next.Before(earliest) {
		next = earliest
	}
	return silent, next
}

const (
	MinPause = 50 * time.Millisecond // minimum time between two calls of Expire
	maxPause = time.Second
)
