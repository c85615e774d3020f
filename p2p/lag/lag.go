package lag

import (
	"math"
	"sync"
	"time"
)

const (
	halfLife = 10 * time.Second // the weight of an observed delay halves after this time
	// maxDelay is the largest delay that is recorded. Without this cap, a long pause such as a machine suspend would
	// keep timeouts long for minutes.
	maxDelay = 10 * time.Second
	// margin is the factor by which ExtendTimeout multiplies the recent delay before adding it to a timeout. It is
	// greater than 1 because a process must be scheduled several times to complete one request.
	margin = 3
)

// Meter tracks the largest recent delay. The zero value is ready for use, and it is safe for concurrent use.
type Meter struct {
	mu   sync.Mutex
	peak time.Duration
	at   time.Time // when peak was observed
}

// Observe records the delay of an event. due is when the event was scheduled, and now is when it happened.
func (m *Meter) Observe(due, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if late := min(now.Sub(due), maxDelay); late > m.decayed(now) {
		m.peak, m.at = late, now
	}
}

// Recent returns the largest recent delay. Observations decay with a half-life of 10 s.
func (m *Meter) Recent(now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.decayed(now)
}

// ExtendTimeout returns timeout plus a margin for the recent delay.
func (m *Meter) ExtendTimeout(timeout time.Duration, now time.Time) time.Duration {
	return timeout + margin*m.Recent(now)
}

func (m *Meter) decayed(now time.Time) time.Duration {
	age := max(0, now.Sub(m.at))
	return time.Duration(float64(m.peak) * math.Exp2(-float64(age)/float64(halfLife)))
}
