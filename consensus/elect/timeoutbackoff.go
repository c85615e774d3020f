package elect

import "time"

// Tempo implements exponential backoff for Raft's timeouts.
//
// On CPU-starved machines, each leader times out before it makes progress, and elections consume the remaining CPU.
// Tempo therefore doubles all timeouts whenever several terms start in quick succession although no leader has died,
// and halves them again after one leader has lasted for a while. All voters observe the same terms and so reach the
// same result. A temporary difference of a factor of two between voters is harmless.
type Tempo struct {
	Doubled int         // number of times the timeouts are currently doubled
	terms   []time.Time // start times of recent terms that were not caused by a leader's death
	since   time.Time   // time of the last such term, or of the last change to Doubled
}

const (
	churnTerms   = 5 // number of terms within churnWindow that doubles the timeouts
	churnWindow  = time.Minute
	stablePeriod = 5 * time.Minute

	// MostDoubled is the maximum value of Tempo.Doubled.
	MostDoubled = 3
)

// Term records that a new term started without any sign that the previous leader had died.
func (t *Tempo) Term(now time.Time) {
	for len(t.terms) > 0 && now.Sub(t.terms[0]) > churnWindow {
		t.terms = t.terms[1:]
	}
	t.terms, t.since = append(t.terms, now), now
	if len(t.terms) >= churnTerms && t.Doubled < MostDoubled {
		t.Doubled, t.terms = t.Doubled+1, nil
	}
}

// Pass halves the timeouts if they are doubled and nothing has changed for stablePeriod. Call it periodically.
func (t *Tempo) Pass(now time.Time) {
	if t.Doubled > 0 && now.Sub(t.since) >= stablePeriod {
		t.Doubled, t.since = t.Doubled-1, now
	}
}
