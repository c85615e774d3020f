package elect

import "time"

// Tempo is how patient the quorum is with a leader. Where machines have too little CPU, each
// leader is given up before it has done anything, and elections take what CPU there is. So when
// terms follow each other without a leader having died, all timeouts are doubled, and again if
// that did not help; and halved when one leader has led for long. Every voter sees the
// same terms, so all come to the same, and what is between them for a moment, a factor of
// two, they bear.
type Tempo struct {
	Doubled int         // so often
	terms   []time.Time // that were too many, as they began
	since   time.Time   // of the last term, or change of tempo
}

const (
	restless    = 5 // terms within restlessFor
	restlessFor = time.Minute
	calmFor     = 5 * time.Minute

	// MostDoubled is how often timeouts are doubled at most.
	MostDoubled = 3
)

// Term notes that a term began though nothing tells that the leader before it had died.
func (t *Tempo) Term(now time.Time) {
	for len(t.terms) > 0 && now.Sub(t.terms[0]) > restlessFor {
		t.terms = t.terms[1:]
	}
	t.terms, t.since = append(t.terms, now), now
	if len(t.terms) >= restless && t.Doubled < MostDoubled {
		t.Doubled, t.terms = t.Doubled+1, nil
	}
}

// Pass lets time pass.
func (t *Tempo) Pass(now time.Time) {
	if t.Doubled > 0 && now.Sub(t.since) >= calmFor {
		t.Doubled, t.since = t.Doubled-1, now
	}
}
