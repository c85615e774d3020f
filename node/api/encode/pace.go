package encode

import (
	"runtime"
	"time"
)

// Building large responses may use at most a tenth of a CPU. After each stretch of work, the builder sleeps restFactor
// times as long, up to a total of restMost. Otherwise a client that polls in a loop would keep a CPU busy.
const (
	restFactor = 9
	restMost   = 500 * time.Millisecond
)

// yieldInterval is how long a response is built before it yields the CPU. Without yielding, offers were delayed by 1 to
// 3 ms on two cores.
const yieldInterval = 100 * time.Microsecond

// Throttle slows down the building of a response if the previous response was built very recently. Clients that read
// only occasionally are not slowed down. The zero value is ready to use.
type Throttle struct {
	next  time.Time     // responses that start after this time are not throttled
	rests bool          // the current response is throttled
	left  time.Duration // remaining time that the response may sleep
	spent time.Duration // working time accumulated up to the last pause
	since time.Time     // when the last pause ended
}

// Begin must be called before a response is built.
func (p *Throttle) Begin() {
	p.since = time.Now()
	p.spent, p.left = 0, 0
	if p.rests = p.since.Before(p.next); p.rests {
		p.left = restMost
	}
}

// Yield yields the CPU if building the response has run too long without a break. It is cheap enough to call at any
// frequency.
func (p *Throttle) Yield() {
	if time.Since(p.since) >= yieldInterval {
		p.rest()
	}
}

// End must be called after a response is built. If the response is throttled, End sleeps in proportion to the work done
// since the last pause.
func (p *Throttle) End() {
	p.rest()
	p.next = p.since.Add(min(restFactor*p.spent, restMost))
}

func (p *Throttle) rest() {
	began := time.Now()
	worked := began.Sub(p.since)
	p.spent += worked
	if p.left > 0 {
		time.Sleep(min(restFactor*worked, p.left))
	} else {
		runtime.Gosched()
	}
	p.since = time.Now()
	p.left -= p.since.Sub(began)
}

// ownPace returns a separate Throttle for a goroutine that helps to encode an unthrottled response.
func ownPace() *Throttle { return &Throttle{since: time.Now()} }
