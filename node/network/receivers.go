package network

import (
	"cmp"
	"encoding/json"
	"time"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

// Receivers computes the updates that the leader would send to a set of followers, for simulations. It shares the
// leader's subscriptions, selection and encoding, but signs no entries. The zero value is empty.
type Receivers struct {
	// Now enables pacing, if it is set. All updates count as urgent, so the leader would send no more than Receivers.
	Now func() time.Time

	pacers      map[*follower]*pacer
	followers   map[netmap.NodeID]*follower
	sent        map[*follower]*version
	due         sets.Set[*follower] // new or delayed
	subscribers subscribers
	latest      *Snapshot
}

// Add connects a follower without a map. With partial, it accepts a partial map, and requests keys.
func (r *Receivers) Add(id netmap.NodeID, partial bool, keys ...netmap.Key) {
	if r.followers == nil {
		r.followers, r.sent = map[netmap.NodeID]*follower{}, map[*follower]*version{}
		r.pacers = map[*follower]*pacer{}
	}
	r.Remove(id)
	f := &follower{id: id}
	if partial {
		f.request.Part = &partRequest{Keys: keys}
	}
	r.followers[id], r.pacers[f] = f, newPacer()
	r.due.Add(f)
}

// Remove disconnects a follower.
func (r *Receivers) Remove(id netmap.NodeID) {
	if f := r.followers[id]; f != nil {
		r.subscribers.remove(f)
		r.due.Remove(f)
		delete(r.sent, f)
		delete(r.pacers, f)
		delete(r.followers, id)
	}
}

// Send passes the encoded update of each affected follower to send. It must be called with every result of
// Builder.Update. The first snapshot of another Builder makes all followers reconnect.
func (r *Receivers) Send(s *Snapshot, send func(id netmap.NodeID, frame []byte)) error {
	affected := r.subscribers.affected(r.latest, s)
	for _, f := range r.due.Take() {
		affected.Add(f)
	}
	reconnect := r.latest != nil && r.latest.index != s.index
	r.latest = s
	for _, f := range affected.Items() {
		paced := r.Now != nil && !reconnect
		if paced && r.pacers[f].urgent.TokensAt(r.Now()) < 1 {
			r.due.Add(f)
			continue
		}
		u := r.nextUpdate(f, reconnect)
		if u.Empty() && !reconnect {
			continue
		}
		if paced {
			r.pacers[f].delay(r.Now(), len(r.followers), false)
		}
		frame, err := json.Marshal(update{Update: u})
		if err != nil {
			return err
		}
		send(f.id, frame)
	}
	return nil
}

// Delayed reports whether updates are waiting for another call of Send.
func (r *Receivers) Delayed() bool { return r.due.Len() > 0 }

func (r *Receivers) nextUpdate(f *follower, reconnect bool) (u replica.Update) {
	old, next := r.sent[f], &version{whole: r.latest.table}
	if f.request.getsPart(r.latest.nodes) {
		if s, ok := r.latest.index.Select(f.id, f.request.Part.Keys); ok && !s.PreferWhole {
			next = &version{part: s.Entries, selection: s}
		}
	}
	defer next.selection.Release()
	r.subscribers.set(f, next.selection.Topics)
	if old == nil || reconnect {
		u = next.entries().UpdateFromDigests(cmp.Or(old, &version{}).entries().Digests())
		old = nil
	} else {
		u, _ = next.updateSince(old, f.id)
	}
	r.sent[f] = next.retain(old, u)
	return u
}
