package consensus

import (
	"errors"
	"maps"
	"time"

	"github.com/hashicorp/raft"
)

// contact records the leader's most recent communication with another Raft member.
type contact struct {
	at      time.Time     // time of the last response; zero if there has been none in this term
	match   uint64        // highest index at which the peer's log matches the leader's
	silence time.Duration // time without a response, counted only while the leader's process runs
	voter   bool
	standby bool      // standby and voter are both false until addSilence has seen the member
	synced  syncPoint // last replication request that the peer accepted
}

// reset clears all recorded contacts, so that a new leader gives every member the full timeout to respond.
func (c *raftTransport) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Now()
	clear(c.peers)
}

// last returns the last contact with a peer, or the zero value if there has been none since the last reset.
func (c *raftTransport) last(id raft.ServerID) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id]
}

func (c *raftTransport) recordContact(id raft.ServerID, match uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	p.at, p.match, p.silence = time.Now(), max(match, p.match), 0
	c.peers[id] = p
}

// longestSilence returns the longest time for which any member has not responded.
func (c *raftTransport) longestSilence() (longest time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		longest = max(longest, p.silence)
	}
	return longest
}

// addSilence adds ran, the time for which this process has just been running, to each member's time without a response.
// It also deletes the records of nodes that are no longer members.
func (c *raftTransport) addSilence(members []raft.Server, ran time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.peers, func(id raft.ServerID, _ contact) bool { return !containsServer(members, id) })
	for _, s := range members {
		if p := c.peers[s.ID]; s.ID != c.self {
			p.silence = min(p.silence+ran, time.Since(p.at))
			p.voter, p.standby = s.Suffrage == raft.Voter, s.Suffrage != raft.Voter
			c.peers[s.ID] = p
		}
	}
}

var errNoMajority = errors.New("request to a non-voter skipped: the leader has lost contact with a majority")

// checkStandbyLease returns an error if the peer is a standby (non-voter) and this leader has had no contact with a
// majority of the voters within standbyLease.
//
// A node that has lost its log relies on standbyLease to decide when it may vote again (see caughtUpAsStandby). The
// limit is therefore measured in wall-clock time and is never scaled.
func (c *raftTransport) checkStandbyLease(id raft.ServerID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := time.Now().Add(-c.delays.base.standbyLease())
	if !c.peers[id].standby || c.since.After(oldest) {
		return nil
	}
	voters, responsive := 1, 1
	for _, p := range c.peers {
		if p.voter {
			voters++
		}
		if p.voter && p.at.After(oldest) {
			responsive++
		}
	}
	if responsive <= voters/2 {
		return errNoMajority
	}
	return nil
}
