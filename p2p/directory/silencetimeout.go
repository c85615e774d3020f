package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

const (
	falseAlarmWindow  = 10 * time.Second // a peer that reconnects this soon after a timeout was slow, not dead
	maxSilenceTimeout = 30 * time.Second
	silenceResetAfter = time.Minute

	// minMassSilence is the threshold for suspecting overload instead of real failures. At least this many peers, and
	// more than a quarter of all connected peers, must be unresponsive.
	minMassSilence = 8
	// overloadTimeout applies to workers when as many peers have responded late, which shows that they are only slow.
	overloadTimeout = 2 * time.Minute
	// leaderPatienceEach extends a worker's timeout for an unresponsive leader. The extension is this duration times
	// the number of members.
	leaderPatienceEach = 50 * time.Millisecond
	// In clusters with more than crowdSize members, the timeout between a voter and a worker grows by crowdTimeoutEach
	// for each additional member. Large clusters send heartbeats less often. In addition, a voter is overloaded if even
	// a few percent of the workers reconnect.
	crowdSize, crowdTimeoutEach = 400, 20 * time.Millisecond
	// Between voters it grows like Raft's timeouts, so that a stall that Raft tolerates does not close the connection.
	voterTimeoutEach, maxVoterExtension = 2 * time.Millisecond, 6 * time.Second
)

// peerCounts summarizes the connected peers.
type peerCounts struct {
	connected int
	overdue   int // unresponsive now
	late      int // sent an overdue heartbeat within the last maxSilenceTimeout
}

func (c *peerCounts) add(e *entry, now time.Time) {
	c.connected++
	if now.Sub(e.lateAt) < maxSilenceTimeout {
		c.late++
	}
	if !e.until.After(now) {
		c.overdue++
	}
}

// isMass reports whether n peers are too many to have failed independently.
func (c *peerCounts) isMass(n int) bool { return n >= minMassSilence && 4*n > c.connected }

// closeTimeout returns how long a peer that already counts as dead may stay unresponsive before its connections are
// closed. The caller must hold d.mu.
//
// The timeout is longer when overload is more likely than a failure, because reconnecting would add a lot of CPU load.
func (d *Directory) closeTimeout(p identity.PeerID, peers peerCounts, now time.Time) time.Duration {
	timeout := d.entries[p].silence.now(d.alive, now)
	switch {
	case !d.entries[p].contacted: // the connection is still being set up
		timeout = max(timeout, maxSilenceTimeout)
	case peers.isMass(peers.late) && !slices.Contains(d.voters, p):
		timeout = max(timeout, overloadTimeout)
	case peers.isMass(peers.overdue):
		timeout = max(timeout, maxSilenceTimeout)
	case p == d.leader() && !slices.Contains(d.voters, d.self) && d.size() > SmallCluster:
		// Wait longer for the leader, so that the workers do not all reconnect to a leader that is already overloaded.
		// This does not delay a failover, because a new leader announces itself.
		timeout += min(time.Duration(d.size())*leaderPatienceEach, maxSilenceTimeout)
	case d.size() > crowdSize && slices.Contains(d.voters, p) != slices.Contains(d.voters, d.self):
		timeout += min(time.Duration(d.size()-crowdSize)*crowdTimeoutEach, maxSilenceTimeout)
	case d.size() > crowdSize && slices.Contains(d.voters, p):
		timeout += min(time.Duration(d.size()-crowdSize)*voterTimeoutEach, maxVoterExtension)
	}
	return d.lag.ExtendTimeout(timeout, now)
}

// silenceTimeout is an adaptive timeout for closing the connections to an unresponsive peer. It starts at a minimum
// that the caller provides, and doubles each time the peer times out but turns out to be alive.
type silenceTimeout struct {
	grown time.Duration
	last  time.Time // when the peer last timed out although it was alive
}

func (t *silenceTimeout) now(least time.Duration, now time.Time) time.Duration {
	if now.Sub(t.last) > silenceResetAfter {
		return least
	}
	return max(least, t.grown)
}

// falseAlarm doubles the timeout after a peer that timed out has turned out to be alive. Several calls in quick
// succession double the timeout only once.
func (t *silenceTimeout) falseAlarm(least time.Duration, now time.Time) {
	if before := t.now(least, now); now.Sub(t.last) > before {
		t.grown, t.last = min(2*before, maxSilenceTimeout), now
	}
}
