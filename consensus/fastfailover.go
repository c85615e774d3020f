package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// fastFailover starts an election as soon as the leader's process is known to have exited. Normally a voter first waits
// for the leader's lease to expire. That wait makes up most of the failover time, and it grows with the latency between
// voters. Only failureDetector uses a fastFailover.
type fastFailover struct {
	q     *Quorum
	raft  *raft.Raft
	trans *raftTransport
	ctx   context.Context // parent context of the probes

	probes sync.WaitGroup
	busy   bool
	ended  chan raft.ServerID // result of a probe: the leader's ID if it has exited, otherwise ""
	dead   raft.ServerID      // leader that is confirmed to have exited
	term   uint64             // term of the leader that was probed
	next   bool               // this node campaigns next, because the current candidate's log is behind
	due    *time.Timer
}

func (q *Quorum) newFastFailover(ctx context.Context, r *raft.Raft, trans *raftTransport) *fastFailover {
	s := &fastFailover{q: q, raft: r, trans: trans, ctx: ctx, ended: make(chan raft.ServerID, 1), due: time.NewTimer(0)}
	s.due.Stop()
	return s
}

func (s *fastFailover) stop() {
	s.due.Stop()
	s.probes.Wait()
}

// probeLeader checks in the background whether the leader's process has exited, and sends the result on s.ended.
func (s *fastFailover) probeLeader() {
	_, leader := s.raft.LeaderWithID()
	if s.busy || leader == "" || s.raft.State() != raft.Follower || s.q.tr.PeerExited == nil {
		return
	}
	s.busy, s.term = true, s.raft.CurrentTerm()
	s.probes.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.q.delays.timing(leader).rpcTimeout())
		defer cancel()
		if !s.q.tr.PeerExited(ctx, string(leader)) {
			leader = ""
		}
		s.ended <- leader
	})
}

// scheduleElection handles the result of a probe. If the leader has exited, it schedules this voter's election.
//
// A reluctant voter waits for the regular timeout instead. It cannot simply take the last turn, because the length of a
// turn depends on each voter's own load, and a voter without workers is the least loaded.
func (s *fastFailover) scheduleElection(dead raft.ServerID) {
	s.busy = false
	if s.dead = dead; dead != "" && s.next {
		s.startElection()
	} else if dead != "" && (s.q.cfg.DelayCampaign == nil || !s.q.cfg.DelayCampaign()) {
		s.due.Reset(s.electionDelay())
	}
}

// electionDelay returns how long this voter delays its election to avoid a split vote. Voters start their elections in
// the order of their IDs. The delay gives each earlier voter enough time to write its vote to a busy disk and to
// send its vote requests.
func (s *fastFailover) electionDelay() time.Duration {
	voters, before := votersOf(s.raft), 0
	for _, id := range voters {
		if id != s.dead && id < s.trans.self {
			before++
		}
	}
	return time.Duration(before) * (s.q.cfg.Heartbeat/2 + 3*s.q.delays.longest(voters...))
}

// observeCandidate handles a vote request from another voter. If the candidate's log is behind this node's, this node
// will reject the candidate, so it schedules its own election. There is no need to probe the old leader first, because
// the candidate's higher term has already deposed it.
func (s *fastFailover) observeCandidate(lastIndex uint64) {
	if s.next = lastIndex < s.raft.LastIndex(); s.next {
		s.due.Reset(s.q.cfg.Heartbeat / 50) // give Raft time to reject the candidate first
	} else {
		s.due.Stop()
	}
}

// startElection starts an election unless a new leader has already been elected. Raft treats the election as a
// leadership transfer, so other voters grant their votes even if the old leader has not timed out for them.
func (s *fastFailover) startElection() {
	_, leader := s.raft.LeaderWithID()
	next := s.next
	s.next = false // if it outlived this election, two voters could campaign at the same time in a later one
	votes := slices.Contains(votersOf(s.raft), raft.ServerID(s.q.cfg.Node))
	if s.raft.State() != raft.Follower || leader != "" && leader != s.dead || !votes || s.q.running.Load().store.lost.Load() {
		return
	}
	// If this node has voted for another candidate, wait for that candidate's first heartbeat.
	if s.raft.CurrentTerm() > s.term && !next {
		return
	}
	s.q.cfg.Log.Debug("leader process exited", "peer", string(s.dead))
	s.q.standForElection(s.raft, s.trans)
}
