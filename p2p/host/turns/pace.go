package turns

import "time"

// A turn is the number of bytes that one stream may have queued.
const (
	shortTurn = 8 << 10
	longTurn  = 60 << 10 // fits in one yamux frame and one Noise message
)

// A link is fast while it takes fastBytes within fastPeriod. A long turn then lasts 6 ms at most.
const (
	fastBytes  = 1 << 20
	fastPeriod = 100 * time.Millisecond
)

// pace chooses the length of turns from a connection's recent throughput. On a fast link, short turns would only cost
// system calls.
type pace struct {
	since     time.Time
	bytes     int // written since then
	fastUntil time.Time
}

func (p *pace) record(written int, now time.Time) {
	if now.Sub(p.since) > fastPeriod {
		p.since = now
		p.bytes = 0
	}

	p.bytes += written
	if p.bytes >= fastBytes {
		*p = pace{since: now, fastUntil: now.Add(fastPeriod)}
	}
}

func (p *pace) turn(now time.Time) int {
	if now.Before(p.fastUntil) {
		return longTurn
	}
	return shortTurn
}
