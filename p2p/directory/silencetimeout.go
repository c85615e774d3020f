package directory

import (
	"time"
)

const (
	soonBack      = 10 * time.Second // who is connected again so soon after it was given up had only been late
	mostTolerated = 30 * time.Second
	calmFor       = time.Minute
)

// silenceTimeout is how long a peer that counts as dead may be silent before its connections are
// closed. On a machine that has too little CPU all are late, and connections that are closed and
// made again take more of it than anything else (10 ms each), which kept 50 daemons on two cores from
// ever finding each other: so each time that this was wrong it doubles.
type silenceTimeout struct {
	least, grown time.Duration
	last         time.Time // that it was wrong
}

func (t *silenceTimeout) now(now time.Time) time.Duration {
	if now.Sub(t.last) > calmFor {
		return t.least
	}
	return max(t.least, t.grown)
}

// falseAlarm: a peer lived that was given up. Many that are late at the same time count once.
func (t *silenceTimeout) falseAlarm(now time.Time) {
	if before := t.now(now); now.Sub(t.last) > before {
		t.grown, t.last = min(2*before, mostTolerated), now
	}
}
