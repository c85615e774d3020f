package plateau

import "testing"

// These are the MB of private memory of real daemons, after each 1,000 services that were deployed and deleted.
var (
	recordedLeader   = []float64{15.7, 48.7, 52.5, 54.6, 54.2, 53.5}
	recordedFollower = []float64{13.3, 35.0, 38.7, 39.9, 41.0, 41.6}
)

func series(value func(i int) float64) (samples []float64) {
	for i := range 21 {
		samples = append(samples, value(i))
	}
	return samples
}

func TestOnlyLastingGrowthExceedsTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		samples []float64
		grows   bool
	}{
		"recorded leader":   {recordedLeader, false},
		"recorded follower": {recordedFollower, false},
		// The follower's histories were still filling during its first 4,000 services.
		"recorded follower, stopped early": {recordedFollower[:5], true},

		"history that fills":    {series(func(i int) float64 { return float64(20 + 8*min(i, 9)) }), false},
		"burst at the end":      {series(func(i int) float64 { return float64(50 + 40*(i/20)) }), false},
		"sawtooth":              {series(func(i int) float64 { return float64(50 + 5*(i%3)) }), false},
		"noise around zero":     {series(func(i int) float64 { return float64(i) / 1000 }), false},
		"one goroutine leaks":   {series(func(i int) float64 { return float64(150 + i) }), true},
		"leak under sawtooth":   {series(func(i int) float64 { return float64(50 + i + 5*(i%3)) }), true},
		"leak with a last drop": {series(func(i int) float64 { return float64(50 + i%20) }), true},
	} {
		if growth, err := Growth(c.samples, 1); err != nil || growth > Limit != c.grows {
			t.Errorf("%s: got a growth of %.3f, %v", name, growth, err)
		}
	}
}

func TestTooFewSamplesAreRejected(t *testing.T) {
	if _, err := Growth(recordedLeader[:4], 1); err == nil {
		t.Error("got no error")
	}
}
