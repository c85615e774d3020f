package master

import (
	"testing"
	"time"
)

func TestClockDoesNotJump(t *testing.T) {
	start := time.Unix(1000, 0)
	for _, jump := range []time.Duration{0, time.Hour, -time.Hour, 50 * time.Millisecond} {
		c := &clock{at: start, last: start}
		before := start
		for i := 1; i <= 20; i++ {
			now := start.Add(time.Duration(i) * time.Second)
			got := c.advance(now, now.Add(jump))
			if passed := got.Sub(before); passed < 900*time.Millisecond || passed > 1100*time.Millisecond {
				t.Fatalf("after a wall clock jump of %v, the master's clock advanced %v in one second, want about 1s",
					jump, passed)
			}
			before = got
		}
		off := before.Sub(start.Add(jump + 20*time.Second))
		want := max(0, jump.Abs()-2*time.Second)
		if off.Abs() != want {
			t.Errorf("20s after a wall clock jump of %v, the master's clock is off by %v, want %v",
				jump, off.Abs(), want)
		}
	}
}

// The master's clock must not advance while the process is paused. Agents send heartbeats every 15 s and time out after
// 75 s, so counting a pause of a minute would mark some of them unreachable.
func TestClockDoesNotCountAPauseOfTheProcess(t *testing.T) {
	start := time.Unix(1000, 0)
	c := &clock{at: start, last: start}
	resumed := start.Add(time.Minute)
	if passed := c.advance(resumed, resumed).Sub(start); passed > 2*maxClockGap {
		t.Errorf("the master's clock advanced %v while the process was paused, want at most %v", passed, 2*maxClockGap)
	}
}
