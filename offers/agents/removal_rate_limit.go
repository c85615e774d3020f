package agents

import "time"

// removalLimiter spaces the agents that are given up, so that a fault which silences many at
// once does not end them all before somebody has looked.
// Mesos: src/master/master.cpp, SlaveObserver::markUnreachable.
type removalLimiter struct {
	every time.Duration // 0: none has to wait
	next  time.Time
}

// turn returns when the next agent may be given up, and takes that place.
func (r *removalLimiter) turn(now time.Time) time.Time {
	at := now
	if r.every > 0 && r.next.After(now) {
		at = r.next
	}
	r.next = at.Add(r.every)
	return at
}
