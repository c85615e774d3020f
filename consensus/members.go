package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/elect"
	"muster/isolate/lib/backoff"
)

const (
	// lagAllowed is how many entries a member may lag behind and still count as caught up. It allows for the entries
	// that are in flight on a busy leader.
	lagAllowed = 256
	// minReaddDelay is how long a node that was removed as unresponsive must wait before it is added again, even if the
	// directory reports it as alive. The delay doubles with each removal, up to maxReaddDelay, and is reset after
	// readdResetAfter without a removal.
	minReaddDelay   = 10 * time.Second
	maxReaddDelay   = 10 * time.Minute
	readdResetAfter = time.Hour
	// slowMemberFactor multiplies the timeout for an unresponsive member that the peer directory still reports as
	// alive. Such a member is more likely overloaded than dead.
	slowMemberFactor = 5
)

// readdBackoff delays adding back a node that was removed because it was unresponsive.
type readdBackoff struct {
	times int // number of consecutive removals
	until time.Time
}

// next returns the backoff that applies after another removal.
func (b readdBackoff) next(now time.Time) readdBackoff {
	if now.Sub(b.until) > readdResetAfter {
		b.times = 0
	}
	return readdBackoff{b.times + 1, now.Add(min(minReaddDelay<<min(b.times, 16), maxReaddDelay))}
}

// membersOf returns the Raft members, with their liveness and replication progress as seen by the leader. nodes is the
// directory's view, and may be nil.
func (q *Quorum) membersOf(r *raft.Raft, contacts *raftTransport, nodes []elect.Node) (out []elect.Member) {
	last := r.LastIndex()
	for _, s := range serversOf(r) {
		m := elect.Member{ID: string(s.ID), Voter: s.Suffrage == raft.Voter, Alive: true, CaughtUp: true}
		if m.ID != q.cfg.Node {
			c := contacts.last(s.ID)
			limit := q.cfg.DeadAfter + 2*(q.delays.timing(s.ID).leaderTimeout()-q.cfg.leaderTimeout())
			if c.silence > limit && slices.ContainsFunc(nodes, func(n elect.Node) bool { return n.ID == m.ID && n.Alive }) {
				limit *= slowMemberFactor
			}
			// A member gets at least as long as the leader, because every worker has to connect to a new voter.
			m.Alive = c.silence <= max(limit, q.delays.contactTiming(s.ID).leaderTimeout())
			m.CaughtUp = c.match > 0 && c.match+lagAllowed >= last
		}
		out = append(out, m)
	}
	return out
}

// view builds the input to elect.NextChange from the Raft membership and the peer directory.
func (l *leaderMonitor) view() elect.View {
	cfg := l.q.cfg
	nodes := cfg.Nodes()
	v := elect.View{
		Self: cfg.Node, Voters: cfg.Voters, Standbys: cfg.Standbys,
		Members: l.q.membersOf(l.raft, l.contacts, nodes), Nodes: make([]elect.Node, 0, len(nodes)),
	}

	now := time.Now()
	excluded := l.q.excluded(v.Members, now)
	requiredKind := l.q.usedKind()
	maps.DeleteFunc(l.backoffs, func(_ string, b readdBackoff) bool { return now.Sub(b.until) > readdResetAfter })

	for _, node := range nodes {
		// A node that was removed as unresponsive counts as dead until the end of its backoff.
		if b, ok := l.backoffs[node.ID]; ok {
			node.Alive = node.Alive && now.After(b.until)
			if b.until.After(node.Since) {
				// Count the node's uptime from the end of its backoff. Its process may have been running for longer,
				// but the node was unreachable during that time.
				node.Since = b.until
			}
		}

		// A node is eligible only if it can apply every kind of operation that the log may contain.
		node.Eligible = node.Eligible && !excluded[node.ID] &&
			(cfg.SupportedKind == nil || cfg.SupportedKind(node.ID) >= requiredKind)
		v.Nodes = append(v.Nodes, node)
		delete(excluded, node.ID)
	}

	// Add the excluded nodes that are not in the directory. Package elect treats a member without a record as eligible.
	for id := range excluded {
		v.Nodes = append(v.Nodes, elect.Node{ID: id})
	}
	return v
}

// excluded returns the IDs of the nodes that have been removed from the cluster or are about to be.
func (q *Quorum) excluded(members []elect.Member, now time.Time) map[string]bool {
	out := q.replica.removed(members)
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, until := range q.released {
		if now.After(until) {
			delete(q.released, id)
		} else {
			out[id] = true
		}
	}
	return out
}

// ErrNeededForQuorum means that the responsive voters would not be a majority without the node.
var ErrNeededForQuorum = errors.New("the quorum cannot do without it")

// RemoveMember takes a node out of the Raft membership before the node is removed from the cluster. RemoveMember must
// be called on the leader. It returns once the node is neither a voter nor a standby, and keeps the node from being
// added again for at least minReaddDelay.
//
// The order matters. If a voter were removed from the cluster first, it would still count toward the quorum size, and
// the remaining voters might be too few to commit its removal.
//
// If node is the leader itself, RemoveMember transfers leadership and returns ErrNotLeader. The caller must then retry
// on the new leader.
func (q *Quorum) RemoveMember(ctx context.Context, node string) error {
	run := q.running.Load()
	if run == nil || run.raft.State() != raft.Leader {
		return ErrNotLeader
	}
	spared := func(members []elect.Member) bool { return elect.CanRemove(members, node) }
	if node != q.cfg.Node && !q.confirmLive(ctx, run.raft, run.contacts, spared) {
		return ErrNeededForQuorum
	}
	for {
		changed := q.Changed()
		q.release(node, time.Now().Add(max(minReaddDelay, q.RemovalTimeout())))
		if !q.replica.member(node) {
			return nil
		}
		if run.raft.State() != raft.Leader {
			return ErrNotLeader
		}
		select {
		case <-changed:
		case <-ctx.Done():
			q.release(node, time.Time{})
			return fmt.Errorf("%w yet: %w", ErrNeededForQuorum, context.Cause(ctx))
		}
	}
}

// RemovalTimeout returns how long to wait for RemoveMember. It can take four membership changes, and the leader waits
// for heartbeats before and after each.
func (q *Quorum) RemovalTimeout() time.Duration { return max(3*time.Second, 12*q.cfg.Heartbeat) }

// TransferLeadership makes the most up-to-date other voter the leader. It returns ErrNotLeader if this node is not
// the leader, and an error if no other voter takes over within an election timeout.
func (q *Quorum) TransferLeadership(ctx context.Context) error {
	run := q.running.Load()
	if run == nil || run.raft.State() != raft.Leader {
		return ErrNotLeader
	}
	if q.isOnlyVoter(run.raft) {
		return errors.New("this node is the only voter")
	}
	done := make(chan error, 1)
	// Wait in a goroutine, because Raft may never complete the future during shutdown.
	go func() { done <- run.raft.LeadershipTransfer().Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// confirmLive calls the function enough with the members' states until it returns true, for up to one heartbeat
// timeout. It returns the last result of enough.
//
// A member counts as alive only if it has responded since confirmLive was called. Otherwise a member that died a moment
// ago would still appear to be alive.
func (q *Quorum) confirmLive(ctx context.Context, r *raft.Raft, contacts *raftTransport, enough func([]elect.Member) bool) bool {
	began, cfg := time.Now(), q.delays.timing(votersOf(r)...)
	contacts.hurry(cfg.Heartbeat + q.cfg.DeadAfter)
	for {
		members := q.membersOf(r, contacts, nil)
		for i, m := range members {
			members[i].Alive = m.ID == q.cfg.Node || contacts.last(raft.ServerID(m.ID)).at.After(began)
		}
		switch {
		case enough(members):
			return true
		case time.Since(began) > cfg.Heartbeat || ctx.Err() != nil:
			return false
		}
		backoff.Sleep(ctx, q.cfg.Heartbeat/20)
	}
}

func (q *Quorum) release(node string, until time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.released[node] = until
	q.releaseCount++
}

// releases returns a counter that is incremented whenever the set of nodes excluded by Release changes.
func (q *Quorum) releases() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.releaseCount
}
