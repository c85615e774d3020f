package directory

import (
	"time"
)

const (
	falseAlarmWindow  = 10 * time.Second // a timed-out peer that reconnects within this time was only slow
	maxSilenceTimeout = 30 * time.Second
	silenceResetAfter = time.Minute
)

// silenceTimeout is how long a peer that counts as dead may stay unresponsive before its connections are closed. The
// timeout doubles after each false alarm. On a CPU-starved machine every peer responds late, and reconnecting costs
// more CPU than anything else (10 ms per connection). With a fixed timeout, 50 daemons on two cores never formed a
// mesh.
type silenceTimeout struct {
	least, grown time.Duration
	last         time.Time // time of the last false alarm
}

func (t *silenceTimeout) now(now time.Time) time.Duration {
	if now.Sub(t.last) > silenceResetAfter {
		return t.least
	}
	return max(t.least, t.grown)
}

// falseAlarm doubles the timeout because a peer that timed out was in fact alive. False alarms that occur together
// count once.
func (t *silenceTimeout) falseAlarm(now time.Time) {
	if before := t.now(now); now.Sub(t.last) > before {
		t.grown, t.last = min(2*before, maxSilenceTimeout), now
	}
}
