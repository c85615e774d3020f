package network

import (
	"time"

	"golang.org/x/time/rate"

	"muster/p2p/directory"
)

// Every update costs every node some work. In a large cluster the leader therefore slows down a sustained series of
// changes, such as many nodes joining or a service starting on all of them. Occasional changes are not delayed.
const (
	updateBurst         = 8                    // number of updates that a follower is sent without any delay
	intervalPerFollower = 8 * time.Millisecond // after the burst, the time between updates grows with the cluster
	maxUpdateInterval   = 2 * time.Second      // must stay well below the default shutdown delay of exposed services

	// otherNodesFactor multiplies the interval for an update that only adds or changes other nodes. Such nodes have no
	// backends yet, or their backends have not changed.
	otherNodesFactor = 8
)

// pacer decides when one follower is sent its next update.
type pacer struct {
	limiter *rate.Limiter
	last    time.Time // when the last update was sent
}

func newPacer() *pacer {
	return &pacer{limiter: rate.NewLimiter(rate.Every(maxUpdateInterval), updateBurst)}
}

// delay returns how long an update has to wait. If the result is zero, the update counts as sent.
func (p *pacer) delay(now time.Time, followers int, onlyOtherNodes bool) time.Duration {
	if followers <= directory.SmallCluster {
		return 0
	}
	interval := min(time.Duration(followers)*intervalPerFollower, maxUpdateInterval)
	if wait := p.last.Add(otherNodesFactor * interval).Sub(now); onlyOtherNodes && wait > 0 {
		return wait
	}
	p.limiter.SetLimitAt(now, rate.Every(interval))
	if !p.limiter.AllowN(now, 1) {
		return max(time.Millisecond, time.Duration((1-p.limiter.TokensAt(now))*float64(interval)))
	}
	p.last = now
	return 0
}
