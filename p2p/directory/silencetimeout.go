package directory

import (
	"slices"
	"time"

	"muster/p2p/identity"
)

const (
	falseAlarmWindow  = 10 * time.Second // a timed-out peer that reconnects within this time was only slow
	maxSilenceTimeout = 30 * time.Second
	silenceResetAfter = time.Minute

	// minMassSilence is the number of unresponsive peers from which overload is assumed to be the cause, provided that
	// they are also more than a quarter of the connected peers.
	minMassSilence = 8
	// leaderPatienceEach is the extra time, per cluster member, that a worker waits for an unresponsive leader.
	leaderPatienceEach = 50 * time.Millisecond
	// In clusters with more than crowdSize members, the timeout between a voter and a worker grows by crowdTimeoutEach
	// per additional member. At that size heartbeats are less frequent anyway, and reconnecting even a few percent of
	// the workers overloads a voter.
	crowdSize, crowdTimeoutEach = 400, 20 * time.Millisecond
)

// closeTimeout returns how long a peer that counts as dead may stay unresponsive before its connections are closed.
// connected is the number of this node's connected peers, and overdue is how many of them are unresponsive.
// Reconnecting costs more CPU than anything else, so the timeout is long wherever overload is a likelier cause than a
// failure. The caller must hold d.mu.
func (d *Directory) closeTimeout(p identity.PeerID, overdue, connected int, now time.Time) time.Duration {
	timeout := d.entries[p].silence.now(d.alive, now)
	switch {
	case !d.entries[p].contacted: // the connection is still being set up
		timeout = max(timeout, maxSilenceTimeout)
	case overdue >= minMassSilence && 4*overdue > connected:
		timeout = max(timeout, maxSilenceTimeout)
	case p == d.leader() && !slices.Contains(d.voters, d.self) && d.size() > SmallCluster:
		// Wait longer, or all workers would reconnect to a leader that is already overloaded. If the leader is dead,
		// its successor announces itself anyway.
		timeout += min(time.Duration(d.size())*leaderPatienceEach, maxSilenceTimeout)
	case d.size() > crowdSize && slices.Contains(d.voters, p) != slices.Contains(d.voters, d.self):
		timeout += min(time.Duration(d.size()-crowdSize)*crowdTimeoutEach, maxSilenceTimeout)
	}
	return d.lag.Extend(timeout, now)
}

// silenceTimeout is the base value of closeTimeout for one peer. It starts at the minimum that the caller passes, and
// doubles each time the peer times out but turns out to be alive.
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

// falseAlarm doubles the timeout because a peer that timed out was in fact alive. False alarms that occur together
// count once.
func (t *silenceTimeout) falseAlarm(least time.Duration, now time.Time) {
	if before := t.now(least, now); now.Sub(t.last) > before {
		t.grown, t.last = min(2*before, maxSilenceTimeout), now
	}
}
