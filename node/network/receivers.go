package network

import (
	"cmp"
	"encoding/json"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

// Receivers computes the updates that the leader would send to a set of followers, for simulations. It shares the
// leader's subscriptions, selection and encoding, but delays nothing and signs no entries. The zero value is empty.
type Receivers struct {
	followers   map[netmap.NodeID]*follower
	sent        map[*follower]*version
	added       sets.Set[*follower]
	subscribers subscribers
	latest      *Snapshot
}

// Add connects a follower without a map. With partial, it accepts a partial map, and requests keys.
func (r *Receivers) Add(id netmap.NodeID, partial bool, keys ...netmap.Key) {
	if r.followers == nil {
		r.followers, r.sent = map[netmap.NodeID]*follower{}, map[*follower]*version{}
	}
	r.Remove(id)
	f := &follower{id: id}
	if partial {
		f.request.Part = &partRequest{Keys: keys}
	}
	r.followers[id] = f
	r.added.Add(f)
}

// Remove disconnects a follower.
func (r *Receivers) Remove(id netmap.NodeID) {
	if f := r.followers[id]; f != nil {
		r.subscribers.remove(f)
		r.added.Remove(f)
		delete(r.sent, f)
		delete(r.followers, id)
	}
}

// Send passes the encoded update of each affected follower to send. It must be called with every result of
// Builder.Update. The first snapshot of another Builder makes all followers reconnect.
func (r *Receivers) Send(s *Snapshot, send func(id netmap.NodeID, frame []byte)) error {
	affected := r.subscribers.affected(r.latest, s)
	for _, f := range r.added.Take() {
		affected.Add(f)
	}
	reconnect := r.latest != nil && r.latest.index != s.index
	r.latest = s
	for _, f := range affected.Items() {
		u := r.nextUpdate(f, reconnect)
		if u.Empty() && !reconnect {
			continue
		}
		frame, err := json.Marshal(update{Update: u})
		if err != nil {
			return err
		}
		send(f.id, frame)
	}
	return nil
}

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
