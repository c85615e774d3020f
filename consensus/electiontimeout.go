package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// quietFor is how seldom a node that was voted out while it was away asks for
// votes that it will not get.
const quietFor = 30 * time.Second

// pace sets how soon this node gives its leader up. Normally that is Heartbeat.
// When a stream that the leader had opened breaks, the leader's process is
// probably gone, and the node waits little more than the lease, or, where it finds that the process has ended,
// not at all (succession): one voter after the other, for elections that are held together are won by nobody. When it has heard
// that it votes no more, it keeps quiet. A leader that is heard makes all normal.
// What normal is changes with the distance between voters (roundTrips), and where no leader
// lasts all the same (elect.Tempo): then retime is closed.
func (q *Quorum) pace(ctx context.Context, r *raft.Raft, c *contacts, retime chan<- struct{}) {
	leaders := make(chan raft.Observation, 16)
	watch := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(watch)
	defer r.DeregisterObserver(watch)

	calm, turn := time.NewTimer(0), time.NewTimer(0)
	defer calm.Stop()
	defer turn.Stop()
	q.tempo.began = time.Now()
	succession := q.newSuccession(ctx, r, c)
	defer succession.end()
	cfg := q.timing()
	current := cfg.Heartbeat
	set := func(d time.Duration) {
		if d == current {
			return
		}
		// Two questions go to all voters in an election, also when those nearby are gone.
		election := d + 3*q.trips.span(raft.ServerID(q.cfg.Node), votersOf(r))
		if err := q.reload(r, func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout, rc.ElectionTimeout = d, election }); err != nil {
			q.cfg.Log.Warn("election timeout not set", "err", err)
			return
		}
		current = d
	}
	tick := time.NewTicker(2 * q.cfg.Heartbeat)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if q.keepTempo(r, now) {
				close(retime)
				return
			}
		case o := <-leaders:
			if o.Data.(raft.LeaderObservation).LeaderID != "" && current > cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
			q.signal()
		case <-q.cut:
			q.tempo.died = true
			if r.State() == raft.Follower && current <= cfg.Heartbeat {
				set(cfg.hurry())
				calm.Reset(4 * cfg.Heartbeat)
				turn.Reset(time.Until(r.LastContact().Add(cfg.hurry() + q.turn(r))))
				succession.ask()
			}
		case dead := <-succession.ended:
			succession.prepare(dead)
		case last := <-q.bids:
			succession.noteBid(last)
		case <-succession.due.C:
			succession.stand()
		case <-turn.C:
			if r.State() == raft.Follower && current <= cfg.hurry() {
				set(current - time.Millisecond) // raft looks at once whether it is over
			}
		case <-calm.C:
			if current < cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
		case h := <-q.news:
			_, leader := r.LeaderWithID()
			switch {
			case h.term > r.CurrentTerm() && r.State() == raft.Leader:
				r.VerifyLeader() // raft steps down if it finds it so
			case h.excluded && h.term >= r.CurrentTerm() && leader == "":
				set(quietFor)
			}
		}
	}
}

// turn is how much later than others this voter stands for election: by as long as each of those
// before it, in the order of their names, would take to win one.
func (q *Quorum) turn(r *raft.Raft) time.Duration {
	_, leader := r.LeaderWithID()
	all := votersOf(r)
	before := 0
	for _, id := range all {
		if id != leader && id < raft.ServerID(q.cfg.Node) {
			before++
		}
	}
	return time.Duration(before) * (q.cfg.Heartbeat/10 + 3*q.trips.reach(raft.ServerID(q.cfg.Node), all))
}
