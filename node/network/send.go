package network

import (
	"cmp"
	"context"
	"encoding/json"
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
	"muster/p2p/host"
)

// wholeMapNodes is the number of nodes up to which they all get the whole map, unless they request otherwise.
const wholeMapNodes = 64

// Limits on the selections that one member can request, in units of selectionCost.
const selectionsPerSecond, selectionBurst = 20, 200

func selectionCost(entries int) int { return 1 + entries/250 }

// version is a version of the map, or of the part that one follower holds.
type version struct {
	whole *replica.Table
	part  replica.Entries // not a Table, which would take several times the memory
	keys  []netmap.Key    // the request that part answers

	selection subset.Selection // owns the memory of part, except in a result of retain
}

// retain returns a copy of v that stays valid when its selection is released. It reuses the memory of old, which is
// either nil or the version that u turns into v.
func (v version) retain(old *version, u replica.Update) *version {
	switch {
	case v.whole != nil:
		return &version{whole: v.whole}
	case old == nil || old.whole != nil:
		old, u.Entries = &version{part: make(replica.Entries, len(v.part))}, v.part
	}
	old.part.Apply(u.Entries)
	old.keys = v.keys
	return old
}

func (v version) table() *replica.Table {
	if v.whole != nil {
		return v.whole
	}
	return new(replica.Table).WithChanges(v.part)
}

// digestible is a *replica.Table or replica.Entries.
type digestible interface {
	Digests() []byte
	UpdateFromDigests([]byte) replica.Update
}

func (v version) entries() digestible {
	if v.whole != nil {
		return v.whole
	}
	return v.part
}

func (v version) entry(key string) []byte {
	if v.whole != nil {
		return v.whole.Get(key)
	}
	return v.part[key]
}

// updateSince returns the update that turns old into v, and whether the follower can wait for it.
func (v version) updateSince(old *version, follower netmap.NodeID) (u replica.Update, canWait bool) {
	if v.whole == nil && old.whole == nil {
		u = v.part.UpdateSince(old.part)
		return u, old.part.CanWait(u, follower)
	}
	if v.whole == nil { // much smaller than a deletion for each of the other entries
		return v.part.UpdateFromDigests(nil), false
	}
	from := old.table()
	u = v.table().UpdateSince(from)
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
	latest, answered, r := l.latest, f.answered, f.request
	f.delayed = false
	l.mu.Unlock()
	if latest == nil || !answered {
		return nil
	}
	v := &version{whole: latest.table}
	if !r.getsPart(latest.nodes) {
		f.wholeUntil = time.Time{}
	} else if !f.partTooLarge() {
		s, ok := latest.index.Select(f.id, r.Part.Keys)
		if ok && !f.wholeMapDue(s.PreferWhole && !r.Part.Always, latest.nodes*latest.table.Len()) {
			v = &version{part: s.Entries, keys: r.Part.Keys, selection: s}
		} else {
			f.wholeUntil = time.Now().Add(keyLifetime)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.entries, f.hasWhole = len(v.part), v.whole != nil
	l.subscribers.set(f, v.selection.Topics)
	if l.latest != latest {
		notify(f.wake)
	}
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

	sent        *version
	sentProblem string
	sentEntry   []byte
	voter       bool
	ingress     bool
	due         <-chan time.Time // fires when an update that was delayed may be sent
	selectAfter time.Time        // until then, changes of the map cause no new selection
}

// awaitTurn waits until there may be something to send, and then for a slot in which to compute it.
func (s *sender) awaitTurn(ctx context.Context) (release func(), err error) {
	f, slots := s.follower, s.leader.slots
	for {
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
		case <-f.wholeTimer:
		case <-f.wake:
			if wait := time.Until(s.selectAfter); wait > 0 {
				s.due = time.After(wait)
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
	s.due, s.selectAfter = nil, time.Time{}
	next := l.versionFor(f)
	if next == nil {
		return nil, nil
	}
	defer next.selection.Release()
	l.mu.Lock()
	followers, u := len(l.followers), update{Problem: f.problem}
	s.ingress, s.voter = f.request.Ingress, l.latest != nil && slices.Contains(l.latest.voters, f.id)
	l.mu.Unlock()
	signed, err := s.signer.sign(l.cluster, f.id, next.entry(replica.NodeKey(f.id)))
	if err != nil {
		return nil, fmt.Errorf("sign the node's entry: %w", err)
	}
	if !slices.Equal(signed, s.sentEntry) {
		u.SignedEntry = signed
	}
	onlyMap := u.Problem == s.sentProblem && u.SignedEntry == nil
	canWait, requested := false, false
	if s.sent == nil {
		u.Update = next.entries().UpdateFromDigests(s.digests)
	} else {
		if u.Update, canWait = next.updateSince(s.sent, f.id); u.Empty() && onlyMap {
			s.sent = next.retain(s.sent, u.Update)
			return nil, nil
		}
		canWait, requested = canWait && onlyMap, !slices.Equal(s.sent.keys, next.keys)
	}
	if !requested { // otherwise a connection is waiting for the response
		if wait := s.pace.delay(time.Now(), followers, canWait); wait > 0 {
			s.due = time.After(wait)
			if next.whole == nil || !canWait {
				s.selectAfter = time.Now().Add(min(wait, mapdelay.For(followers).UpdateInterval))
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			f.delayed = true
			return nil, nil
		}
	}
	old := cmp.Or(s.sent, next) // a first update consists of the buckets that it resets
	s.sent, s.sentProblem, s.sentEntry = next.retain(s.sent, u.Update), u.Problem, signed
	return s.encode(ctx, u, old, next)
}

// encode returns a function that writes u, which turns old into next.
func (s *sender) encode(ctx context.Context, u update, old, next *version) (func(io.Writer) error, error) {
	if next.whole == nil || len(u.Entries) < minTransferEntries {
		frame, err := json.Marshal(u)
		if err != nil {
			return nil, err
		}
		return func(w io.Writer) error { return host.WriteRaw(w, maxUpdate, frame) }, nil
	}
	t, err := newTransfer(u, next.whole.Difference(old.table(), u.Reset))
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
