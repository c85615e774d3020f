package master

import "time"

// clock provides the core's time, which is wall time without steps. It advances with the monotonic clock and slews
// toward the wall clock by at most 10 %, so that setting the clock an hour ahead does not make all agents time out. The
// times that it returns have no monotonic reading, so they can be recorded and replayed exactly.
type clock struct {
	wall func() time.Time // the system clock, which may be stepped at any time
	at   time.Time
	last time.Time // the monotonic time when at was updated
}

func newClock(wall func() time.Time) *clock {
	return &clock{wall: wall, at: wall().Round(0), last: time.Now()}
}

// The core's goroutine reads the clock at least once per clockTick. A gap of more than maxClockGap therefore means that
// this process was not running. It could not receive heartbeats then, so the gap must not count toward any timeout.
const clockTick, maxClockGap = time.Second, 3 * time.Second

func (c *clock) now() time.Time { return c.advance(time.Now(), c.wall()) }

// advance moves the clock forward to the monotonic time now, at which the system clock shows wall.
func (c *clock) advance(now, wall time.Time) time.Time {
	passed := min(now.Sub(c.last), maxClockGap)
	off := wall.Round(0).Sub(c.at.Add(passed))
	c.at, c.last = c.at.Add(passed+max(-passed/10, min(off, passed/10))), now
	return c.at
}

// until returns the duration until the given time on this clock.
func (c *clock) until(at time.Time) time.Duration { return at.Sub(c.now()) }
