package elect

import "time"

// TimeoutBackoff implements exponential backoff for Raft's timeouts.
//
// Measured delays do not explain every timeout: a link can fail for a second at a time and be fast otherwise. TimeoutBackoff
// therefore doubles all timeouts whenever they cause several terms in quick succession, and halves them again after one
// leader has lasted for a while. All voters observe the same terms and so reach about the same result.
type TimeoutBackoff struct {
	Doubled int         // number of times the timeouts are currently doubled
	terms   []time.Time // start times of recent terms that were caused by a timeout
	since   time.Time   // time of the last such term, or of the last change to Doubled
}

const (
	churnTerms   = 5 // this many new terms within churnWindow double the timeouts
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
