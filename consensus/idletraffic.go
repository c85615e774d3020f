package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// This file keeps an idle leader from sending redundant requests. Raft has no setting to suppress such requests, so the
// transport intercepts them and returns a response locally.

// localSuccess returns a fake success response for an empty request that the transport does not send. This is safe
// because Raft uses such a response only to renew its built-in leader lease, which is disabled.
func localSuccess(req *raft.AppendEntriesRequest) raft.AppendEntriesResponse {
	return raft.AppendEntriesResponse{Term: req.Term, Success: true}
}

// syncPoint describes the state of a peer after it has accepted a replication request.
type syncPoint struct {
	term, index, commit uint64
	// dials counts the attempts to open a stream to the peer. A change in the count indicates that the peer may have
	// restarted, because the leader needs a new stream to reach a restarted peer. The leader must then send the commit
	// index again.
	dials uint64
}

func (c *raftTransport) syncPointOf(to raft.ServerAddress, req *raft.AppendEntriesRequest) syncPoint {
	index := req.PrevLogEntry + uint64(len(req.Entries))
	return syncPoint{req.Term, index, req.LeaderCommitIndex, c.main.lane(to).dials.Load()}
}

func (c *raftTransport) recordSyncPoint(id raft.ServerID, point syncPoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	p.synced = point
	c.peers[id] = p
}

// skipHeartbeat reports whether the peer is a standby (non-voter) whose next heartbeat is not due yet. Skipping a
// heartbeat does not make the standby count as unresponsive.
func (c *raftTransport) skipHeartbeat(id raft.ServerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, now := c.peers[id], time.Now()
	if !p.standby || now.Before(c.hurryUntil) || now.Sub(p.at) >= c.delays.base.standbyInterval()-c.beat/2 {
		return false
	}
	p.silence = 0
	c.peers[id] = p
	return true
}

// hurry makes the leader send heartbeats to non-voters as often as to voters, for at least the duration d.
func (c *raftTransport) hurry(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if until := time.Now().Add(d); until.After(c.hurryUntil) {
		c.hurryUntil = until
	}
}
