package elect

import "time"

// TimeoutBackoff implements exponential backoff for Raft's timeouts.
//
// Scaling timeouts by the measured delays is not always enough, because a fast link can still fail for a second at a
// time. TimeoutBackoff therefore doubles all timeouts when expired timeouts cause several new terms in quick
// succession. It halves the timeouts again after one leader has lasted for a while. All voters observe the same terms,
// so they arrive at about the same timeouts.
type TimeoutBackoff struct {
	Doublings int         // number of times the timeouts are currently doubled
	terms     []time.Time // start times of recent terms that were caused by a timeout
	since     time.Time   // when a timeout last caused a new term, or when Doublings last changed
}

const (
	churnTerms   = 5 // number of new terms within churnWindow at which the timeouts are doubled
	churnWindow  = time.Minute
	stablePeriod = 2 * time.Minute

	// MaxDoublings is the maximum value of TimeoutBackoff.Doublings.
	MaxDoublings = 3
)

// RecordElection records that a new term started because of a timeout.
func (t *TimeoutBackoff) RecordElection(now time.Time) {
	for len(t.terms) > 0 && now.Sub(t.terms[0]) > churnWindow {
		t.terms = t.terms[1:]
	}
	t.terms, t.since = append(t.terms, now), now
	if len(t.terms) >= churnTerms && t.Doublings < MaxDoublings {
		t.Doublings, t.terms = t.Doublings+1, nil
	}
}

// Decay halves the timeouts if they are doubled and nothing has changed for stablePeriod. Call it periodically.
func (t *TimeoutBackoff) Decay(now time.Time) {
	if t.Doublings > 0 && now.Sub(t.since) >= stablePeriod {
		t.Doublings, t.since = t.Doublings-1, now
	}
}
