package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// succession has a voter follow a leader whose process has ended, without waiting until its lease is over: that is
// the most of the time without a leader, and the more the farther voters are from each other. pace owns it.
type succession struct {
	q     *Quorum
	raft  *raft.Raft
	trans *contacts
	ctx   context.Context // of the asking, which follows

	asking sync.WaitGroup
	busy   bool
	ended  chan raft.ServerID // one leader that was asked about: "" if it may live
	dead   raft.ServerID      // whom this node is to follow when it is its turn
	term   uint64             // in which that one led
	next   bool               // whose turn it was lacks entries that this node has
	due    *time.Timer
}

func (q *Quorum) newSuccession(ctx context.Context, r *raft.Raft, trans *contacts) *succession {
	s := &succession{q: q, raft: r, trans: trans, ctx: ctx, ended: make(chan raft.ServerID, 1), due: time.NewTimer(0)}
	s.due.Stop()
	return s
}

func (s *succession) end() {
	s.due.Stop()
	s.asking.Wait()
}

// ask finds out whether the leader's process has ended. The answer comes as ended.
func (s *succession) ask() {
	_, leader := s.raft.LeaderWithID()
	if s.busy || leader == "" || s.q.tr.Ended == nil {
		return
	}
	s.busy, s.term = true, s.raft.CurrentTerm()
	s.asking.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.q.timing().Heartbeat)
		defer cancel()
		if !s.q.tr.Ended(ctx, string(leader)) {
			leader = ""
		}
		s.ended <- leader
	})
}

// prepare waits for this voter's turn.
func (s *succession) prepare(dead raft.ServerID) {
	s.busy = false
	if s.dead = dead; dead != "" && s.next {
		s.stand()
	} else if dead != "" {
		s.due.Reset(s.q.turn(s.raft))
	}
}

// noteBid takes in that another voter stands for election, which this node may know to be in vain: then it is its turn.
func (s *succession) noteBid(lastIndex uint64) {
	if s.next = lastIndex < s.raft.LastIndex(); s.next && s.dead != "" {
		s.due.Reset(s.q.cfg.Heartbeat / 50) // when raft has refused the other
	}
}

// stand has this voter stand for election if nobody else leads by now. The others need not have missed the
// leader: raft takes this for a leadership that was handed over.
func (s *succession) stand() {
	_, leader := s.raft.LeaderWithID()
	votes := slices.Contains(votersOf(s.raft), raft.ServerID(s.q.cfg.Node))
	if s.raft.State() != raft.Follower || leader != "" && leader != s.dead || !votes || s.q.running.Load().store.lost.Load() {
		return
	}
	if s.raft.CurrentTerm() > s.term && !s.next { // it has voted for another, whose first heartbeat is on its way
		return
	}
	s.q.cfg.Log.Debug("the leader's process has ended", "peer", string(s.dead))
	s.q.standForElection(s.raft, s.trans)
}
