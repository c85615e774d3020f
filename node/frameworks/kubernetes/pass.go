package kubernetes

import (
	"time"

	"muster/node/frameworks/runner/driver"
)

// retryInterval is the time between attempts at an action that has had no visible effect.
const retryInterval = 5 * time.Second

// A pass is one comparison of the desired state with the actual state. It tracks for how long each condition has held.
// A condition that a pass does not mention is forgotten, so no timer ever needs to be canceled.
type pass struct {
	now      time.Time
	deadline time.Time // when the next pass is due; zero if only an input can change anything

	previous, current map[condition]time.Time // start time of each condition
	wantsOffers       bool
}

type condition struct{ name, subject string }

func (p *pass) begin(now time.Time) {
	*p = pass{now: now, previous: p.current, current: map[condition]time.Time{}}
}

// reached reports whether t has passed. If not, it schedules a pass for that time.
func (p *pass) reached(t time.Time) bool {
	if p.now.Before(t) {
		p.deadline = driver.Earliest(p.deadline, t)
		return false
	}
	return true
}

// since records that a condition holds. It returns the start time, and whether the condition is new.
func (p *pass) since(name, subject string) (start time.Time, isNew bool) {
	c := condition{name, subject}
	start, known := p.current[c]
	if !known {
		if start, known = p.previous[c]; !known {
			start = p.now
		}
		p.current[c] = start
	}
	return start, !known
}

// lasted records that a condition holds, and reports whether it has held for d.
func (p *pass) lasted(name, subject string, d time.Duration) bool {
	start, _ := p.since(name, subject)
	return p.reached(start.Add(d))
}

// age returns for how long a condition had held in the latest pass, or zero if it did not hold.
func (p *pass) age(name, subject string) time.Duration {
	if start, held := p.current[condition{name, subject}]; held {
		return p.now.Sub(start)
	}
	return 0
}

// attempt records that an action is needed. It returns true the first time, and then once per retryInterval.
func (p *pass) attempt(action, subject string) bool {
	last, isNew := p.since(action, subject)
	if !isNew && !p.reached(last.Add(retryInterval)) {
		return false
	}
	p.current[condition{action, subject}] = p.now
	p.reached(p.now.Add(retryInterval))
	return true
}

// keep records that a condition still holds if it held in the previous pass.
func (p *pass) keep(name, subject string) {
	if _, held := p.previous[condition{name, subject}]; held {
		p.since(name, subject)
	}
}

// forget makes a condition or an action start again.
func (p *pass) forget(name, subject string) {
	delete(p.previous, condition{name, subject})
	delete(p.current, condition{name, subject})
}
