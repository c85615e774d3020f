package network

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// Receivers computes the updates that the leader would send to a set of followers, for simulations. It shares the
// leader's subscriptions, selection and encoding, but signs no entries. The zero value is empty.
type Receivers struct {
	// Now enables pacing, if it is set. Each selection counts as an urgent update, even if it finds no change.
	Now func() time.Time

	followers   map[netmap.NodeID]*receiver
	due         []*receiver // those that may need an update, sorted by their time
	subscribers subscribers
	latest      *Snapshot
}

// receiver is the state of one follower and of its sender.
type receiver struct {
	follower
	pace  *pacer
	sent  *heldVersion // nil before the first update
	isDue bool
	dueAt time.Time
}

// Add connects a follower without a map. With partial, it accepts a partial map, and requests keys.
func (r *Receivers) Add(id netmap.NodeID, partial bool, keys ...netmap.Key) {
	if r.followers == nil {
		r.followers = map[netmap.NodeID]*receiver{}
	}
	r.Remove(id)
	f := &receiver{id: id, pace: newPacer()}
	if partial {
		f.request.Part = &partRequest{Keys: keys}
	}
	r.followers[id] = f
	r.markDue(f, time.Time{})
}

// Remove disconnects a follower.
func (r *Receivers) Remove(id netmap.NodeID) {
	if f := r.followers[id]; f != nil {
		r.subscribers.remove(&f.follower)
		r.due = slices.DeleteFunc(r.due, func(other *receiver) bool { return other == f })
		delete(r.followers, id)
	}
}

func (r *Receivers) markDue(f *receiver, at time.Time) {
	f.isDue = true
	f.dueAt = at
	r.due = slices.Insert(r.due, r.countDue(at), f)
}

// countDue returns the number of followers that are due at a time.
func (r *Receivers) countDue(at time.Time) int {
	return sort.Search(len(r.due), func(i int) bool { return r.due[i].dueAt.After(at) })
}

// Send passes the encoded update of each affected follower to send, which must not keep it. Send must be called with
// every result of Builder.Update. The first snapshot of another Builder makes all followers reconnect.
func (r *Receivers) Send(s *Snapshot, send func(id netmap.NodeID, frame []byte)) error {
	var now time.Time
	if r.Now != nil {
		now = r.Now()
	}
	r.subscribers.visitAffected(r.latest, s, func(affected *follower, _ bool) {
		if f := r.followers[affected.id]; !f.isDue {
			r.markDue(f, f.pace.nextUrgent(now))
		}
	})
	reconnect := r.latest != nil && r.latest.index != s.index
	r.latest = s

	count := r.countDue(now)
	if reconnect {
		count = len(r.due)
	}
	for _, f := range r.due[:count] {
		f.isDue = false
		encoded, err := r.nextFrame(f, reconnect)
		if err != nil {
			return err
		}
		if r.Now != nil && !reconnect {
			f.pace.delay(now, len(r.followers), false)
		}
		if encoded == nil {
			continue
		}
		send(f.id, encoded.data[framePrefix:])
		encoded.release()
	}
	r.due = slices.Delete(r.due, 0, count)
	return nil
}

// Delayed reports whether updates are waiting for another call of Send.
func (r *Receivers) Delayed() bool { return len(r.due) > 0 }

// nextFrame returns nil if the follower is up to date.
func (r *Receivers) nextFrame(f *receiver, reconnect bool) (*frame, error) {
	next := &version{whole: r.latest.table}
	if f.request.getsPart(r.latest.nodes) {
		if s, ok := r.latest.index.SelectCached(f.id, f.request.Part.Keys, &f.cache); ok && !s.PreferWhole {
			next = &version{part: s}
		}
	}
	defer next.part.Release()
	r.subscribers.set(&f.follower, next.part.Topics)

	var u replica.Update
	if f.sent == nil || reconnect {
		f.sent = cmp.Or(f.sent, &heldVersion{})
		u = next.updateFromDigests(f.sent.digests())
	} else {
		u, _ = next.updateSince(f.sent, f.id)
	}
	f.sent.set(next)
	if u.Empty() && !reconnect {
		return nil, nil
	}
	return encodeFrame(update{Update: u})
}
