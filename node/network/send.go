package network

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/mapdelay"
	"muster/node/network/replica"
	"muster/node/network/subset"
)

// wholeMapNodes is the number of nodes up to which they all get the whole map, unless they request otherwise.
const wholeMapNodes = 64

// Limits on the selections that one member can request, in units of selectionCost.
const selectionsPerSecond, selectionBurst = 20, 200

func selectionCost(entries int) int { return 1 + entries/250 }

// version is the whole map, or the part that one follower should have.
type version struct {
	whole *replica.Table
	part  subset.Selection
	keys  []netmap.Key // the request that part answers

	changes urgency // since the follower's previous version
}

// heldVersion is the version that a follower has been sent. Unlike a version, it outlasts the selection.
type heldVersion struct {
	whole *replica.Table
	part  subset.Held // not a Table, which would take many times the memory
	keys  []netmap.Key
}

func (h *heldVersion) set(v *version) {
	h.whole, h.keys = v.whole, v.keys
	if v.whole != nil {
		h.part = subset.Held{}
	} else {
		v.part.CopyTo(&h.part)
	}
}

func (h *heldVersion) table() *replica.Table {
	if h.whole != nil {
		return h.whole
	}
	return new(replica.Table).WithChanges(h.part.Part().Entries())
}

func (h *heldVersion) digests() []byte {
	if h.whole != nil {
		return h.whole.Digests()
	}
	return h.part.Part().Digests()
}

func (v *version) updateFromDigests(digests []byte) replica.Update {
	if v.whole != nil {
		return v.whole.UpdateFromDigests(digests)
	}
	return v.part.Part().UpdateFromDigests(digests)
}

// nodeEntry returns the entry of the follower's own node, or nil.
func (v *version) nodeEntry(follower netmap.NodeID) []byte {
	if v.whole != nil {
		return v.whole.Get(replica.NodeKey(follower))
	}
	return v.part.LocalNode()
}

// updateSince returns the update that turns old into v, and whether the follower can wait for it.
func (v *version) updateSince(old *heldVersion, follower netmap.NodeID) (u replica.Update, canWait bool) {
	if v.whole == nil && old.whole == nil {
		return v.part.UpdateSince(&old.part)
	}
	if v.whole == nil { // much smaller than a deletion for each of the other entries
		return v.updateFromDigests(nil), false
	}
	from := old.table()
	u = v.whole.UpdateSince(from)
	return u, from.CanWait(u, follower)
}

// getsPart reports whether a follower is sent a partial map if the whole map has the given number of nodes.
func (r request) getsPart(nodes int) bool {
	return r.Part != nil && (r.Part.Always || nodes > wholeMapNodes)
}

// versionFor returns the map that a follower should have, or nil if there is none yet. It subscribes the follower to
// the changes of that map.
func (l *Leader) versionFor(f *follower) *version {
	l.mu.Lock()
	latest, answered, r, changes := l.latest, f.answered, f.request, f.changes
	f.delayed = false
	f.changes = unchanged
	l.mu.Unlock()
	if latest == nil || !answered {
		return nil
	}
	v := &version{whole: latest.table}
	if !r.getsPart(latest.nodes) {
		f.wholeUntil = time.Time{}
	} else if !f.partTooLarge() {
		s, ok := latest.index.SelectCached(f.id, r.Part.Keys, &f.cache)
		if ok && !f.wholeMapDue(s.PreferWhole && !r.Part.Always, latest.nodes*latest.table.Len()) {
			v = &version{part: s, keys: r.Part.Keys}
		} else {
			f.wholeUntil = time.Now().Add(keyLifetime)
		}
	}
	if v.whole != nil {
		f.cache = subset.Cache{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.entries, f.hasWhole = v.part.Len(), v.whole != nil
	l.subscribers.set(f, v.part.Topics)
	if l.latest != latest {
		notify(f.wake)
		f.changes = maybeUrgent
	}
	v.changes = changes
	return v
}

func (f *follower) partTooLarge() bool { return time.Now().Before(f.wholeUntil) }

// switchTimePerEntry spreads the whole maps of all workers so that the leader sends about 20 MB/s.
const switchTimePerEntry = 20 * time.Microsecond

// wholeMapDue reports whether a follower gets the whole map now, if that is preferred. The preference changes for all
// workers together, so each keeps its part for a random time. total is the number of entries in all their whole maps.
func (f *follower) wholeMapDue(preferred bool, total int) bool {
	if !preferred || f.hasWhole {
		f.wholeAfter, f.wholeTimer = time.Time{}, nil
		return preferred
	}
	if f.wholeAfter.IsZero() {
		delay := time.Duration(1+rand.N(total+1)) * switchTimePerEntry
		f.wholeAfter, f.wholeTimer = time.Now().Add(delay), time.After(delay)
	}
	return !time.Now().Before(f.wholeAfter)
}

// sendUpdates keeps a follower's map up to date. Each update is the difference between the follower's copy and the
// newest map. A slow follower therefore skips versions instead of building up a queue.
func (l *Leader) sendUpdates(ctx context.Context, conn net.Conn, f *follower, digests []byte) error {
	s := &sender{leader: l, follower: f, digests: digests, pace: newPacer()}
	for {
		release, err := s.awaitTurn(ctx)
		if err != nil {
			return err
		}
		write, err := s.nextUpdate(ctx)
		release() // before the write, which a follower can block
		if write != nil {
			err = write(conn)
		}
		if err != nil {
			return err
		}
	}
}

// sender is the state of one call of sendUpdates.
type sender struct {
	leader   *Leader
	follower *follower
	digests  []byte // of the map that the follower had when it connected
	pace     *pacer
	signer   entrySigner

	sent        *heldVersion // nil before the first update
	sentProblem string
	sentEntry   []byte
	voter       bool
	ingress     bool
	unsent      urgency          // of the changes since the sent version
	due         <-chan time.Time // fires when an update that was delayed may be sent
	resume      <-chan time.Time // see markSent
	selectAfter time.Time        // until then, changes of the map cause no new selection
}

// awaitTurn waits until there may be something to send, and then for a slot in which to compute it.
func (s *sender) awaitTurn(ctx context.Context) (release func(), err error) {
	f, slots := s.follower, s.leader.slots
	for wake := f.wake; ; {
		queue := slots.ordinary
		if s.voter || s.ingress {
			queue = slots.critical
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-f.requested:
			queue = slots.priority
		case <-s.due:
		case <-s.resume:
			if !s.leader.stopDeferring(f) {
				continue
			}
		case <-f.wholeTimer:
		case <-wake:
			if wait := time.Until(s.selectAfter); wait > 0 {
				s.due = time.After(wait)
				wake = nil // the next selection covers further changes
				continue
			}
		}
		return slots.acquire(ctx, queue, f.requested)
	}
}

// nextUpdate returns a function that writes the update that is due, or nil.
func (s *sender) nextUpdate(ctx context.Context) (write func(io.Writer) error, err error) {
	l, f := s.leader, s.follower
	drain(f.wake) // this call covers the changes during the wait for a slot
	s.due, s.resume, s.selectAfter = nil, nil, time.Time{}
	next := l.versionFor(f)
	if next == nil {
		return nil, nil
	}
	defer next.part.Release()
	s.unsent = max(s.unsent, next.changes)

	l.mu.Lock()
	followers, u := len(l.followers), update{Problem: f.problem}
	s.ingress, s.voter = f.request.Ingress, l.latest != nil && slices.Contains(l.latest.voters, f.id)
	l.mu.Unlock()
	s.pace.voterEntries = 0
	if s.voter && next.whole != nil {
		s.pace.voterEntries = next.whole.Len()
	}
	signed, err := s.signer.sign(l.cluster, f.id, next.nodeEntry(f.id))
	if err != nil {
		return nil, fmt.Errorf("sign the node's entry: %w", err)
	}
	if !slices.Equal(signed, s.sentEntry) {
		u.SignedEntry = signed
	}

	onlyMap := u.Problem == s.sentProblem && u.SignedEntry == nil
	canWait, requested := false, false
	if s.sent == nil {
		u.Update = next.updateFromDigests(s.digests)
	} else {
		u.Update, canWait = s.updateTo(next)
		canWait, requested = canWait && onlyMap, !slices.Equal(s.sent.keys, next.keys)
	}
	if s.sent != nil && u.Empty() && onlyMap {
		if s.unsent == deferrable {
			s.pace.countEmptySelection(time.Now())
		}
		s.markSent(next, followers)
		return nil, nil
	}
	if !requested { // otherwise a connection is waiting for the response
		if wait := s.pace.delay(time.Now(), followers, canWait); wait > 0 {
			s.due = time.After(wait)
			if next.whole == nil || !canWait {
				s.selectAfter = time.Now().Add(min(wait, mapdelay.For(followers).UpdateInterval))
			}
			l.startDeferring(f)
			return nil, nil
		}
	}

	s.selectAfter = s.pace.nextUrgent(time.Now())
	write, err = s.encode(ctx, u, next)
	s.markSent(next, followers)
	s.sentProblem, s.sentEntry = u.Problem, signed
	return write, err
}

// updateTo returns the update that turns the sent version into next, and whether the follower can wait for it.
func (s *sender) updateTo(next *version) (u replica.Update, canWait bool) {
	u, canWait = next.updateSince(s.sent, s.follower.id)
	if canWait || s.unsent != deferrable || next.whole != nil || s.sent.whole != nil {
		return u, canWait
	}
	// No urgent topic has changed, so a new service is in the update only because it has come to the site. The follower
	// fetches it if it needs it earlier.
	return u, next.part.CanWaitExceptForNewServices()
}

// markSent records that the follower has a version. Until it may be sent another update that can wait, such changes
// cause no selection.
func (s *sender) markSent(v *version, followers int) {
	if s.sent == nil {
		s.sent = &heldVersion{}
	}
	s.sent.set(v)
	s.unsent = unchanged

	if wait := s.pace.deferrableDelay(time.Now(), followers); wait > 0 {
		s.resume = time.After(wait)
		s.leader.startDeferring(s.follower)
	}
}

// startDeferring keeps changes that can wait from waking a follower's sender, which must have set a timer.
func (l *Leader) startDeferring(f *follower) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.delayed = true
}

// stopDeferring reports whether the follower's map may have changed since its last selection.
func (l *Leader) stopDeferring(f *follower) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.delayed = false
	return f.changes != unchanged
}

// encode returns a function that writes u, which turns the sent version into next.
func (s *sender) encode(ctx context.Context, u update, next *version) (func(io.Writer) error, error) {
	if next.whole == nil || len(u.Entries) < minTransferEntries {
		frame, err := encodeFrame(u)
		if err != nil {
			return nil, err
		}
		return frame.writeAndRelease, nil
	}
	old := next.whole // a first update consists of the buckets that it resets
	if s.sent != nil {
		old = s.sent.table()
	}
	t, err := newTransfer(u, next.whole.Difference(old, u.Reset))
	if err != nil {
		return nil, err
	}
	if s.voter {
		return t.write, nil
	}
	limit := s.leader.transfers.workers
	if s.ingress {
		limit = s.leader.transfers.ingress
	}
	return func(w io.Writer) error { return t.write(limitedWriter{ctx, w, limit}) }, nil
}
