package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// roundTrips records recent round-trip times to the other members.
type roundTrips struct {
	mu   sync.Mutex
	last map[raft.ServerID]*rttSamples
}

// rttSamples is a ring buffer of the latest round-trip times to one member.
type rttSamples struct {
	took [9]time.Duration
	n    int // total number of samples recorded
	at   time.Time
}

const (
	sampleInterval        = 5 * time.Second        // normal time between samples of one member
	initialSampleInterval = 100 * time.Millisecond // time between samples until there are minSamples
	minSamples            = 3                      // more than one, because the first may include stream setup

	nearby   = 10 * time.Millisecond // round-trip times up to this value count as the same site
	farthest = time.Second           // longer round-trip times are capped to this value
)

func newRoundTrips() *roundTrips { return &roundTrips{last: map[raft.ServerID]*rttSamples{}} }

// due reports whether it is time to take another sample for a member.
func (r *roundTrips) due(id raft.ServerID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.last[id]
	return t == nil || now.Sub(t.at) >= sampleInterval || t.n < minSamples && now.Sub(t.at) >= initialSampleInterval
}

func (r *roundTrips) record(id raft.ServerID, took time.Duration, now time.Time) {
	if !r.due(id, now) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last[id] == nil {
		r.last[id] = new(rttSamples)
	}
	t := r.last[id]
	t.took[t.n%len(t.took)] = took
	t.n, t.at = t.n+1, now
}

// unsettled reports whether any voter has only a few samples so far. Early samples are queued behind the initial
// traffic on a new connection, and can be twice the real round-trip time or more.
func (r *roundTrips) unsettled(voters []raft.ServerID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(voters, func(id raft.ServerID) bool {
		t := r.last[id]
		return t != nil && t.n >= minSamples && t.n < 2*minSamples
	})
}

// quorumRTT returns the round-trip time that a leader's timeouts must allow for. It is 0 if a majority is nearby and
// would remain so after one failure. Otherwise it is the round-trip time to the farthest voter, so that a lost packet
// on one path does no harm.
func (r *roundTrips) quorumRTT(self raft.ServerID, voters []raft.ServerID) time.Duration {
	all := r.shortest(self, voters)
	needed := len(voters) / 2 // votes needed in addition to this node's
	if needed == 0 || len(all) < needed || all[min(needed, len(all)-1)] <= nearby {
		return 0
	}
	return all[len(all)-1]
}

// maxRTT returns the round-trip time to the farthest voter.
func (r *roundTrips) maxRTT(self raft.ServerID, voters []raft.ServerID) time.Duration {
	if all := r.shortest(self, voters); len(all) > 0 {
		return all[len(all)-1]
	}
	return 0
}

// shortest returns the minimum round-trip time to each other voter that has enough samples, in ascending order. It uses
// the minimum because any time above that is caused by load, not by distance.
func (r *roundTrips) shortest(self raft.ServerID, voters []raft.ServerID) (all []time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range voters {
		if t := r.last[id]; id != self && t != nil && t.n >= minSamples {
			all = append(all, min(slices.Min(t.took[:min(t.n, len(t.took))]), farthest))
		}
	}
	slices.Sort(all)
	return all
}

// measureLoop periodically pings the other voters, except on the leader, which gets samples from its heartbeats. A ping
// is a heartbeat with a stale term, which Raft responds to but otherwise ignores.
func (q *Quorum) measureLoop(ctx context.Context, r *raft.Raft, c *raftTransport) {
	const passed = 1 // the bootstrap term, which precedes every election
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
		if rounds < minSamples {
			pause(ctx, initialSampleInterval)
		} else {
			pause(ctx, sampleInterval)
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
