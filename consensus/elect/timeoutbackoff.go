package elect

import "time"

// TimeoutBackoff implements exponential backoff for Raft's timeouts.
//
// Scaling timeouts by the measured delays is not always enough, because a fast link can still fail for a second at a
// time. TimeoutBackoff therefore doubles all timeouts when expired timeouts cause several new terms in quick
// succession. It halves the timeouts again after one leader has lasted for a while. All voters observe the same terms,
// so they arrive at about the same timeouts.
type TimeoutBackoff struct {
	Doubled int         // number of times the timeouts are currently doubled
	terms   []time.Time // start times of recent terms that were caused by a timeout
	since   time.Time   // when a timeout last caused a new term, or when Doubled last changed
}

const (
	churnTerms   = 5 // number of new terms within churnWindow at which the timeouts are doubled
	churnWindow  = time.Minute
	stablePeriod = 2 * time.Minute

	// MaxDoubled is the maximum value of TimeoutBackoff.Doubled.
	MaxDoubled = 3
)

// Term records that a new term started because of a timeout.
func (t *TimeoutBackoff) Term(now time.Time) {
	for len(t.terms) > 0 && now.Sub(t.terms[0]) > churnWindow {
		t.terms = t.terms[1:]
	}
	t.terms, t.since = append(t.terms, now), now
	if len(t.terms) >= churnTerms && t.Doubled < MaxDoubled {
		t.Doubled, t.terms = t.Doubled+1, nil
	}
}

// Pass halves the timeouts if they are doubled and nothing has changed for stablePeriod. Call it periodically.
func (t *TimeoutBackoff) Pass(now time.Time) {
	if t.Doubled > 0 && now.Sub(t.since) >= stablePeriod {
		t.Doubled, t.since = t.Doubled-1, now
	}
}
