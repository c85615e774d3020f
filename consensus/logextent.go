package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"muster/isolate/lib/backoff"
)

// highWaterInterval is how often the high-water mark (a committed index that the log must contain) is recorded. The
// loss of entries beyond the last recorded mark cannot be detected.
const highWaterInterval = time.Second

// highWaterLoop periodically records the log's high-water mark and raises the downgrade fence. On a node that has lost
// its log, it also re-enables voting once that is safe.
func (q *Quorum) highWaterLoop(ctx context.Context, r *raft.Raft, s *store) {
	var since time.Time
	for q.awaitMembership(ctx, r) {
		if !backoff.Sleep(ctx, highWaterInterval) {
			return
		}
		if err := s.recordHighWater(r.AppliedIndex()); err != nil {
			q.cfg.Log.Warn("failed to record the last Raft log index", "err", err)
		}
		if err := s.raiseFence(q.appliedKind(), r.AppliedIndex()); err != nil {
			q.cfg.Log.Warn("failed to protect the Raft log against a downgrade", "err", err)
		}
		if !s.lost.Load() {
			continue
		}
		switch {
		case !q.caughtUpAsStandby(r):
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case r.LastContact().Sub(since) > max(q.cfg.DeadAfter, q.cfg.standbyLease()*5/4):
			q.allowVoting(s)
		}
	}
}

// caughtUpAsStandby reports whether this node has been demoted to a standby since it lost its log. Two conditions must
// hold. The node has applied all entries that were committed when the leader first contacted it, and the resulting
// membership lists the node as a standby.
//
// A deposed leader may keep contacting standbys for up to standbyLease. The conditions must therefore hold for longer
// than standbyLease before the node votes again.
func (q *Quorum) caughtUpAsStandby(r *raft.Raft) bool {
	run := q.running.Load()
	_, leader := r.LeaderWithID()
	if run == nil || time.Since(r.LastContact()) > q.delays.timing(leader).Heartbeat {
		return false
	}
	first := run.contacts.firstCommit.Load()
	return first > 0 && r.AppliedIndex() >= first && q.replica.standby(q.cfg.Node)
}

func (q *Quorum) allowVoting(s *store) {
	if err := s.clearLost(); err != nil {
		q.cfg.Log.Warn("failed to record that the Raft log has recovered", "err", err)
		return
	}
	q.cfg.Log.Info("Raft log recovered, this node can vote again")
	q.recordEvent(Event{What: LogRecovered})
	q.signal()
}
