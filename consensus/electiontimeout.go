package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// excludedTimeout is the election timeout of a node that lost its voter status while it was offline. It is long so that
// the node rarely requests votes that it cannot get.
const excludedTimeout = 30 * time.Second

// timeoutLoop adjusts this node's heartbeat and election timeouts. The normal timeout is Config.Heartbeat.
//
// When a stream opened by the leader breaks, the leader's process has probably died, and the timeout drops to just over
// the lease. If fastFailover confirms that the process has exited, the node skips the timeout. Voters start their
// elections one after another to avoid split votes. A node that learns that it is no longer a voter uses
// excludedTimeout until it sees a leader again.
//
// The normal timeout itself depends on the latency between voters (roundTrips) and on leader churn (elect.Tempo). When
// it has to change, timeoutLoop closes retime and returns.
func (q *Quorum) timeoutLoop(ctx context.Context, r *raft.Raft, c *raftTransport, retime chan<- struct{}) {
	leaders := make(chan raft.Observation, 16)
	watch := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(watch)
	defer r.DeregisterObserver(watch)

	restore, turn := time.NewTimer(0), time.NewTimer(0)
	defer restore.Stop()
	defer turn.Stop()
	q.scaling.began = time.Now()
	failover := q.newFastFailover(ctx, r, c)
	defer failover.stop()
	cfg := q.timing()
	current := cfg.Heartbeat
	set := func(d time.Duration) {
		if d == current {
			return
		}
		// An election takes two round trips (pre-vote and vote), possibly to the farthest voter if the nearby ones are
		// down.
		election := d + 3*q.trips.maxRTT(raft.ServerID(q.cfg.Node), votersOf(r))
		if err := q.reloadConfig(r, func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout, rc.ElectionTimeout = d, election }); err != nil {
			q.cfg.Log.Warn("failed to set election timeout", "err", err)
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
			if q.updateTimeoutScale(r, now) {
				close(retime)
				return
			}
		case o := <-leaders:
			if o.Data.(raft.LeaderObservation).LeaderID != "" && current > cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
			q.signal()
		case <-q.streamBroken:
			q.scaling.died = true
			if r.State() == raft.Follower && current <= cfg.Heartbeat {
				set(cfg.shortTimeout())
				restore.Reset(4 * cfg.Heartbeat)
				turn.Reset(time.Until(r.LastContact().Add(cfg.shortTimeout() + q.electionDelay(r))))
				failover.probeLeader()
			}
		case dead := <-failover.ended:
			failover.scheduleElection(dead)
		case last := <-q.candidateLastIndex:
			failover.observeCandidate(last)
		case <-failover.due.C:
			failover.startElection()
		case <-turn.C:
			if r.State() == raft.Follower && current <= cfg.shortTimeout() {
				set(current - time.Millisecond) // shortening the timeout makes Raft check it immediately
			}
		case <-restore.C:
			if current < cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
		case h := <-q.announcements:
			_, leader := r.LeaderWithID()
			switch {
			case h.term > r.CurrentTerm() && r.State() == raft.Leader:
				r.VerifyLeader() // Raft steps down if it has been deposed
			case h.excluded && h.term >= r.CurrentTerm() && leader == "":
				set(excludedTimeout)
			}
		}
	}
}

// electionDelay returns how long this voter delays its election to avoid a split vote. Voters go in the order of their
// IDs, and each one allows enough time for every earlier voter to win an election.
func (q *Quorum) electionDelay(r *raft.Raft) time.Duration {
	_, leader := r.LeaderWithID()
	all := votersOf(r)
	before := 0
	for _, id := range all {
		if id != leader && id < raft.ServerID(q.cfg.Node) {
			before++
		}
	}
	return time.Duration(before) * (q.cfg.Heartbeat/10 + 3*q.trips.quorumRTT(raft.ServerID(q.cfg.Node), all))
}
