package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// roundTrips remembers how long other members take to answer, and so how far they are.
type roundTrips struct {
	mu   sync.Mutex
	last map[raft.ServerID]*trips
}

// trips are the latest to one member.
type trips struct {
	took [9]time.Duration
	n    int // so many were noted
	at   time.Time
}

const (
	tripEvery = 5 * time.Second        // a member's answers are noted so often
	firstTrip = 100 * time.Millisecond // and at first, until some are known
	fewTrips  = 3                      // the first one may have waited for a stream to be made

	nearby   = 10 * time.Millisecond // round trips up to it are a site's own
	farthest = time.Second           // whoever takes longer is not waited for
)

func newRoundTrips() *roundTrips { return &roundTrips{last: map[raft.ServerID]*trips{}} }

// due says whether the next answer of a member should be noted.
func (r *roundTrips) due(id raft.ServerID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.last[id]
	return t == nil || now.Sub(t.at) >= tripEvery || t.n < fewTrips && now.Sub(t.at) >= firstTrip
}

func (r *roundTrips) note(id raft.ServerID, took time.Duration, now time.Time) {
	if !r.due(id, now) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last[id] == nil {
		r.last[id] = new(trips)
	}
	t := r.last[id]
	t.took[t.n%len(t.took)] = took
	t.n, t.at = t.n+1, now
}

// unsettled says whether the first answers of a voter are all that is known of it, or a few more. They wait behind all else
// that a new connection carries, and take twice the round trip or more.
func (r *roundTrips) unsettled(voters []raft.ServerID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(voters, func(id raft.ServerID) bool {
		t := r.last[id]
		return t != nil && t.n >= fewTrips && t.n < 2*fewTrips
	})
}

// reach is the round trip that a leader's timeouts have to bear: none where a majority is nearby, also when one
// of it dies; else that of the farthest voter, so that a lost packet on one way does no harm.
func (r *roundTrips) reach(self raft.ServerID, voters []raft.ServerID) time.Duration {
	all := r.shortest(self, voters)
	needed := len(voters) / 2 // besides this node
	if needed == 0 || len(all) < needed || all[min(needed, len(all)-1)] <= nearby {
		return 0
	}
	return all[len(all)-1]
}

// span is the round trip to the farthest voter.
func (r *roundTrips) span(self raft.ServerID, voters []raft.ServerID) time.Duration {
	if all := r.shortest(self, voters); len(all) > 0 {
		return all[len(all)-1]
	}
	return 0
}

// shortest are the shortest round trips to each of the others, in order: what goes beyond them is the machines' doing.
func (r *roundTrips) shortest(self raft.ServerID, voters []raft.ServerID) (all []time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range voters {
		if t := r.last[id]; id != self && t != nil && t.n >= fewTrips {
			all = append(all, min(slices.Min(t.took[:min(t.n, len(t.took))]), farthest))
		}
	}
	slices.Sort(all)
	return all
}

// measure asks the other voters for a sign of life now and then, unless this node leads and
// hears from them anyway. What it sends is a heartbeat of a term that has passed, which
// raft answers and heeds no further.
func (q *Quorum) measure(ctx context.Context, r *raft.Raft, c *contacts) {
	const passed = 1 // the founding's, before any election
	var known []raft.ServerID
	for rounds := 0; ctx.Err() == nil; rounds++ {
		now := votersOf(r)
		if !slices.Equal(now, known) {
			known, rounds = now, 0
		}
		if r.State() != raft.Leader && r.CurrentTerm() > passed {
			for _, id := range now {
				if ctx.Err() == nil && id != raft.ServerID(q.cfg.Node) && q.trips.due(id, time.Now()) {
					c.ping(ctx, id, passed)
				}
			}
		}
		if rounds < fewTrips {
			pause(ctx, firstTrip)
		} else {
			pause(ctx, tripEvery)
		}
	}
}

func votersOf(r *raft.Raft) (ids []raft.ServerID) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
