package driver

import (
	"time"

	"muster/offers/lib/timers"
)

// Ticker is a periodic timer that runs only while it is needed.
type Ticker struct {
	timer *timers.Timer
	next  time.Time
}

// Update schedules the next tick if it is needed, and otherwise stops the Ticker.
func (t *Ticker) Update(q *timers.Queue, now time.Time, interval time.Duration, needed bool, tick func()) {
	pending := t.timer != nil && t.next.Sub(now) <= interval // false also if the clock was set back
	if needed && pending {
		return
	}
	q.Stop(t.timer)
	t.timer = nil
	if needed {
		t.next = now.Add(interval)
		t.timer = q.Schedule(t.next, func() {
			t.timer = nil
			tick()
		})
	}
}
