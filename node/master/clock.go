package master

import "time"

// clock provides the time for the master's state machine. It approximates the wall clock but never jumps, so that
// setting the system clock ahead does not make all agents time out. It advances with the monotonic clock and corrects
// toward the wall clock by at most 10 %.
//
// The returned times have no monotonic reading, so they can be recorded and replayed exactly.
type clock struct {
	wall func() time.Time // the system clock, which may be stepped at any time
	at   time.Time
	last time.Time // the monotonic time of the last update
}

func newClock(wall func() time.Time) *clock {
	return &clock{wall: wall, at: wall().Round(0), last: time.Now()}
}

// The master reads the clock at least once per clockTick. A gap longer than maxClockGap therefore means that the
// process was paused. Such a gap does not count toward timeouts, because the master could not receive heartbeats during
// it.
const clockTick, maxClockGap = time.Second, 3 * time.Second

func (c *clock) now() time.Time { return c.advance(time.Now(), c.wall()) }

// advance updates the clock, given the current monotonic time (now) and system time (wall).
func (c *clock) advance(now, wall time.Time) time.Time {
	passed := min(now.Sub(c.last), maxClockGap)
	off := wall.Round(0).Sub(c.at.Add(passed))
	c.at, c.last = c.at.Add(passed+max(-passed/10, min(off, passed/10))), now
	return c.at
}

// until returns the duration until the given time on this clock.
func (c *clock) until(at time.Time) time.Duration { return at.Sub(c.now()) }
