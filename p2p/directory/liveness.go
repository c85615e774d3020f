package directory

import (
	"cmp"
	"slices"
	"time"

	"muster/p2p/identity"
)

// The half of the Directory that judges who is alive.

const (
	linger      = time.Second // a peer whose connection broke counts as alive this much longer, if it can be dialled
	forgetAfter = time.Hour   // a node that has said nothing for this long is forgotten
)

// judge updates what is told of an entry; it says whether that changed. Called
// with the lock held.
func (d *Directory) judge(e *entry, now time.Time) bool {
	alive := d.judged(e, now)
	changed := alive != e.isAlive
	e.isAlive = alive
	return changed && e.record != nil
}

// judged: a node that answers is alive; in an overlay, where most nodes are not
// connected, so is one that has lately been heard of, unless the leader misses it.
func (d *Directory) judged(e *entry, now time.Time) bool {
	return e.until.After(now) || d.overlay && !e.connected && !e.missed && e.heard.Add(5*d.recordEvery()/2).After(now)
}

// Silent are those that this node, which leads and so is connected with all, has ceased to
// hear, for as long as others may still take them for alive. So all know of a machine that lost its
// power up to 4 s after the leader does. Of those beyond maxSilent they know after 2.5 announcements of
// records: 75 s with up to 300 nodes, 250 s with 1,000. That others dial whom the leader misses, to see
// for themselves, was left out: a thousand nodes would all do so at once.
func (d *Directory) Silent(now time.Time) (all []identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.overlay {
		return nil
	}
	for p, e := range d.entries {
		if p != d.self && e.record != nil && !d.judged(e, now) && now.Sub(e.seen) < 3*d.recordEvery() {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(p, q identity.PeerID) int {
		return cmp.Or(d.entries[q].seen.Compare(d.entries[p].seen), cmp.Compare(p, q))
	})
	return all[:min(len(all), maxSilent)]
}

// miss notes whom the leader misses now, and no more whom it missed before. It says whether that
// changed who is alive. Called with the lock held.
func (d *Directory) miss(before, now []identity.PeerID, at time.Time) (changed bool) {
	for i, p := range slices.Concat(before, now) {
		if e := d.entries[p]; e != nil {
			e.missed = i >= len(before)
		}
	}
	for _, p := range slices.Concat(before, now) {
		if e := d.entries[p]; e != nil && d.judge(e, at) {
			changed = true
		}
	}
	return changed
}

// Living says of each node whose record is known whether it is alive.
func (d *Directory) Living(now time.Time) map[identity.PeerID]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[identity.PeerID]bool, len(d.entries))
	for p, e := range d.entries {
		if e.record != nil {
			all[p] = d.judged(e, now)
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

// Contact notes a sign of life that holds for a time.
func (d *Directory) Contact(p identity.PeerID, holds time.Duration, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entryOf(p)
	if e.seen = now; e.until.Before(now.Add(holds)) {
		e.until = now.Add(holds)
	}
	if d.judge(e, now) {
		d.tell()
	}
}

// Connected notes that a member is connected.
func (d *Directory) Connected(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	e := d.entryOf(p)
	if now.Sub(e.givenUp) < soonBack {
		d.silence.falseAlarm(now)
	}
	e.connected, e.givenUp = true, time.Time{}
	e.failed, e.failedAlive, e.gossipSightings = false, false, 0
	d.mu.Unlock()
	d.Contact(p, d.alive, now)
}

// Disconnected: the peer may be dialled again in a moment, so it is not dead yet.
func (d *Directory) Disconnected(p identity.PeerID, now time.Time) {
	d.end(p, now.Add(linger), now)
}

// Unreachable: it is not connected and could not be dialled. It says whether it could before.
func (d *Directory) Unreachable(p identity.PeerID, now time.Time) (news bool) {
	d.end(p, now, now)
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return false
	}
	news = !e.failed
	e.failed, e.failedAlive = true, e.gossipSightings >= echoesCount
	return news
}

func (d *Directory) end(p identity.PeerID, until, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[p]
	if e == nil {
		return
	}
	e.connected = false
	if e.record == nil {
		d.forget(p)
		return
	}
	e.heard = time.Time{}
	if e.until.After(until) {
		e.until = until
	}
	if d.judge(e, now) {
		d.tell()
	}
}

const maxDoubtful = 16 // of those that are dialled to find out

// Doubtful are some nodes that spoke lately but do not answer: in an overlay a
// connection that broke says little, so they are dialled to find out.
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
		if p != d.self && e.record != nil && !e.missed && !d.judged(e, now) && now.Sub(e.seen) < 5*d.recordEvery()/2 {
			some = append(some, p)
		}
	}
	return some
}

// Among says whether there are more nodes than this one connects with, and whether two of
// them are both voters.
func (d *Directory) Among(a, b identity.PeerID) (many, voters bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading != nil {
		all := d.leading.Leadership.Voters
		voters = slices.Contains(all, a) && slices.Contains(all, b)
	}
	return d.overlay, voters
}

// SetOverlay says whether nodes are judged by gossip where there is no connection.
func (d *Directory) SetOverlay(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overlay = on
}

// Expire judges everyone anew. It gives the connected peers that have been
// silent for long, and when to call it next. If it is called much later than it
// asked to be, this process itself stood still (SIGSTOP, a suspended machine):
// that time counts against nobody.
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
		changed = d.judge(e, now) || changed
		switch {
		case e.isAlive && e.until.After(now) && e.until.Before(next):
			next = e.until
		case e.connected && now.Sub(e.until) > d.silence.now(now):
			silent = append(silent, p)
			e.givenUp = now
		case !e.connected && !e.isAlive && now.Sub(e.seen) > forgetAfter:
			d.forget(p)
			changed = true
		}
	}
	if changed {
		d.tell()
	}
	if earliest := now.Add(MinPause); next.Before(earliest) {
		next = earliest
	}
	return silent, next
}

const (
	MinPause = 50 * time.Millisecond // between two judgements
	maxPause = time.Second
)
