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
	// Each of these updates takes this many tokens. A selection that finds nothing to send takes one.
	deferrableTokens = 2

	// There are only a few voters, so their interval depends only on their own work, which grows with the map.
	voterIntervalPerEntry = 400 * time.Microsecond
)

// pacer decides when one follower is sent its next update.
type pacer struct {
	urgent, deferrable *rate.Limiter
	deferrableFactor   float64
	voterEntries       int // the size of the map if the follower is a voter, and otherwise zero
}

func newPacer() *pacer {
	every := rate.Every(mapdelay.MaxUpdateInterval)
	return &pacer{
		urgent:           rate.NewLimiter(every, urgentBurst),
		deferrable:       rate.NewLimiter(every*deferrableTokens, deferrableBurst*deferrableTokens),
		deferrableFactor: minDeferrableFactor + rand.Float64()*(1-minDeferrableFactor),
	}
}

// delay returns how long an update has to wait. If the result is zero, the update counts as sent.
func (p *pacer) delay(now time.Time, followers int, canWait bool) time.Duration {
	if followers <= mapdelay.SmallCluster {
		return 0
	}
	limiter, interval, tokens := p.urgent, mapdelay.For(followers).UpdateInterval, 1
	if canWait {
		limiter, interval, tokens = p.deferrable, p.deferrableInterval(followers), deferrableTokens
	}
	wait := untilAvailable(limiter, now, tokens, interval)
	if wait == 0 {
		limiter.AllowN(now, tokens)
	}
	return wait
}

// deferrableDelay returns how long an update that can wait would have to. It counts nothing as sent.
func (p *pacer) deferrableDelay(now time.Time, followers int) time.Duration {
	if followers <= mapdelay.SmallCluster {
		return 0
	}
	return untilAvailable(p.deferrable, now, deferrableTokens, p.deferrableInterval(followers))
}

// countEmptySelection records that a change that can wait has caused a selection, but no update.
func (p *pacer) countEmptySelection(now time.Time) { p.deferrable.AllowN(now, 1) }

func (p *pacer) deferrableInterval(followers int) time.Duration {
	delays := mapdelay.For(followers)
	interval := time.Duration(p.deferrableFactor * float64(delays.DeferrableInterval))
	if p.voterEntries == 0 {
		return interval
	}
	return min(interval, max(delays.UpdateInterval, time.Duration(p.voterEntries)*voterIntervalPerEntry))
}

// untilAvailable makes a limiter gain the given tokens per interval, and returns the time until it has that many.
func untilAvailable(limiter *rate.Limiter, now time.Time, tokens int, interval time.Duration) time.Duration {
	limiter.SetLimitAt(now, rate.Every(interval)*rate.Limit(tokens))
	missing := 1 - limiter.TokensAt(now)/float64(tokens)
	if missing <= 0 {
		return 0
	}
	return max(time.Millisecond, time.Duration(missing*float64(interval)))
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
