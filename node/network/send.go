package network

import (
	"context"
	"net"
	"slices"
	"time"

	"muster/node/netmap"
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
}

func (v version) table() *replica.Table {
	if v.whole != nil {
		return v.whole
	}
	return new(replica.Table).WithChanges(v.part)
}

// updateSince returns the update that turns old into v, and whether the follower can wait for it.
func (v version) updateSince(old *version, follower netmap.NodeID) (u replica.Update, canWait bool) {
	if v.whole == nil && old.whole == nil {
		u = v.part.UpdateSince(old.part)
		return u, old.part.CanWait(u, follower)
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
	l.mu.Unlock()
	if latest == nil || !answered {
		return nil
	}
	v, topics := &version{whole: latest.table}, []subset.Topic(nil)
	if r.getsPart(latest.nodes) && time.Now().After(f.wholeUntil) {
		if s, ok := latest.index().Select(f.id, r.Part.Keys); ok {
			v, topics = &version{part: s.Entries, keys: r.Part.Keys}, s.Topics
		} else {
			f.wholeUntil = time.Now().Add(keyLifetime)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.entries = len(v.part)
	if l.subscribers.set(f, topics); l.latest != latest {
		notify(f.wake)
	}
	return v
}

// sendUpdates keeps a follower's map up to date. Each update is the difference between the follower's copy and the
// newest map. A slow follower therefore skips versions instead of building up a queue.
func (l *Leader) sendUpdates(ctx context.Context, conn net.Conn, f *follower, digests []byte) error {
	var sent *version
	var sentProblem string
	var due <-chan time.Time // fires when an update that was delayed may be sent
	pace := newPacer()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.wake:
		case <-due:
		}
		next := l.versionFor(f)
		if next == nil {
			continue
		}
		l.mu.Lock()
		followers, u := len(l.followers), update{Problem: f.problem}
		l.mu.Unlock()
		canWait, requested := false, false
		if sent == nil {
			u.Update = next.table().UpdateFromDigests(digests)
		} else {
			if u.Update, canWait = next.updateSince(sent, f.id); u.Empty() && u.Problem == sentProblem {
				sent = next
				continue
			}
			canWait, requested = canWait && u.Problem == sentProblem, !slices.Equal(sent.keys, next.keys)
		}
		if !requested { // a connection is waiting for the response to a request
			if wait := pace.delay(time.Now(), followers, canWait); wait > 0 {
				due = time.After(wait)
				continue
			}
		}
		if err := host.WriteFrame(conn, maxUpdate, u); err != nil {
			return err
		}
		sent, sentProblem = next, u.Problem
	}
}
