package network

import (
	"math"
	"math/rand/v2"
	"time"

	"golang.org/x/time/rate"

	"muster/node/netmap/mapdelay"
)

// Every update costs every node some work. In a large cluster the leader therefore slows down a sustained series of
// changes, such as many nodes joining or a service starting on all of them. Occasional changes are not delayed.
const (
	urgentBurst = 8 // number of urgent updates that a follower is sent without any delay

	// Updates that can wait have a smaller burst and a longer interval. The burst covers the start of one task.
	deferrableBurst = 2
	// The interval is multiplied by a factor of up to 1 that differs between followers. Otherwise the leader would
	// send all of them a large update at the same moment, which can delay its Raft heartbeats.
	minDeferrableFactor = 0.6
)

// pacer decides when one follower is sent its next update.
type pacer struct {
	urgent, deferrable *rate.Limiter
	deferrableFactor   float64
}

func newPacer() *pacer {
	every := rate.Every(mapdelay.MaxUpdateInterval)
	factor := minDeferrableFactor + rand.Float64()*(1-minDeferrableFactor)
	return &pacer{rate.NewLimiter(every, urgentBurst), rate.NewLimiter(every, deferrableBurst), factor}
}

// delay returns how long an update has to wait. If the result is zero, the update counts as sent.
func (p *pacer) delay(now time.Time, followers int, canWait bool) time.Duration {
	if followers <= mapdelay.SmallCluster {
		return 0
	}
	delays := mapdelay.For(followers)
	limiter, interval := p.urgent, delays.UpdateInterval
	if canWait {
		limiter, interval = p.deferrable, time.Duration(p.deferrableFactor*float64(delays.DeferrableInterval))
	}
	limiter.SetLimitAt(now, rate.Every(interval))
	if limiter.AllowN(now, 1) {
		return 0
	}
	return max(time.Millisecond, time.Duration((1-limiter.TokensAt(now))*float64(interval)))
}

// nextUrgent returns the earliest time at which an urgent update may be sent. It saves computing one before then.
func (p *pacer) nextUrgent(now time.Time) time.Time {
	missing := max(0, 1-p.urgent.TokensAt(now))
	return now.Add(time.Duration(math.Ceil(missing / float64(p.urgent.Limit()) * float64(time.Second))))
}

// catchUpDelay returns how long a follower delays the changes that a previous leader was still holding back. A new
// leader cannot pace them, because it knows only the digests of the follower's map.
func catchUpDelay(followers int) time.Duration {
	return rand.N(mapdelay.For(followers).DeferrableInterval + 1)
}
