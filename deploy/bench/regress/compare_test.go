package regress

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestVerdictsUnderSeededNoise(t *testing.T) {
	const trials = 2000
	for _, c := range []struct {
		name                 string
		cost                 float64 // the true ratio
		noise, drift, stalls float64 // per run: standard deviation, slowdown, probability of taking twice as long
		verdict              Verdict
		min, max             float64 // share of the trials with that verdict
	}{
		{"unchanged", 1, 0.05, 0, 0, OK, 0.99, 1},
		{"improved", 0.5, 0.2, 0, 0, OK, 0.99, 1},
		{"within the tolerance", 1.1, 0.02, 0, 0, OK, 0.99, 1},
		{"just beyond it", 1.2, 0.02, 0, 0, Worse, 0.99, 1},
		{"30% worse", 1.3, 0.05, 0, 0, Worse, 0.99, 1},
		{"60% worse and noisy", 1.6, 0.15, 0, 0, Worse, 0.99, 1},
		{"false alarms at the tolerance", 1.15, 0.1, 0, 0, Worse, 0, 0.035},
		{"false alarms from noise", 1, 0.3, 0, 0, Worse, 0, 0.01},
		{"false alarms from drift", 1, 0.02, 0.3, 0, Worse, 0, 0},
		{"false alarms from stalls", 1, 0.05, 0, 0.1, Worse, 0, 0.002},
		{"noise does not pass a regression", 1.3, 0.5, 0, 0, OK, 0, 0.015},
		{"noise is reported", 1.2, 0.5, 0, 0, Inconclusive, 0.9, 1},
	} {
		for _, rate := range []bool{false, true} {
			random, count := rand.New(rand.NewPCG(1, 2)), 0
			for range trials {
				load := 1.0
				side := func(cost float64) Measure {
					return func(context.Context, Row) (float64, error) {
						load *= 1 + c.drift
						seconds := cost * load * math.Exp(c.noise*random.NormFloat64())
						if random.Float64() < c.stalls {
							seconds *= 2
						}
						if rate {
							return 1 / seconds, nil
						}
						return seconds, nil
					}
				}
				if Compare(t.Context(), Row{HigherIsBetter: rate}, side(1), side(c.cost)).Verdict == c.verdict {
					count++
				}
			}
			if share := float64(count) / trials; share < c.min || share > c.max {
				t.Errorf("%s (rate: %v): %q in %v of the trials, want %v to %v", c.name, rate, c.verdict, share, c.min, c.max)
			}
		}
	}
}

// cycle returns a benchmark that repeats the given values.
func cycle(values ...float64) Measure {
	n := -1
	return func(context.Context, Row) (float64, error) {
		n++
		return values[n%len(values)], nil
	}
}

func TestReportNamesEveryRowThatIsNotOK(t *testing.T) {
	broken := func(context.Context, Row) (float64, error) { return 0, errors.New("crashed") }
	for _, c := range []struct {
		earlier, current Measure
		printed, failure string
	}{
		{cycle(10), cycle(11), "a/b 10 ms 11 ms 1.10 (1.10 to 1.10) 4 ok", ""},
		{cycle(10), cycle(12), "4 WORSE", "a/b is 20% worse"},
		{cycle(10), cycle(5, 20), "1.00 (0.63 to 1.59) 16 inconclusive inconclusive: a/b", ""},
		{cycle(10), cycle(12, 12, 12, 100), "16 WORSE", "a/b is 104% worse"},
		{broken, cycle(1), "NOT COMPARED", "a/b was not compared: earlier release: crashed"},
		{cycle(1), broken, "NOT COMPARED", "current version: crashed"},
		{cycle(1), cycle(1, 0), "NOT COMPARED", "needs positive values"},
	} {
		var out strings.Builder
		err := Report(&out, []Result{Compare(t.Context(), Row{Name: "a/b", Unit: "ms"}, c.earlier, c.current)})
		if !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), c.printed) {
			t.Errorf("got %s, want %q", &out, c.printed)
		}
		if (err == nil) != (c.failure == "") || err != nil && !strings.Contains(err.Error(), c.failure) {
			t.Errorf("got error %v, want %q", err, c.failure)
		}
	}
}

func TestSummaryExplainsTheVerdict(t *testing.T) {
	for current, want := range map[float64]string{
		12: "WORSE: 12 ms, earlier 10; relative cost 1.20 to 1.20 in 4 pairs",
		0:  "NOT COMPARED: current version: got 0, but a ratio needs positive values",
	} {
		if got := Compare(t.Context(), Row{Unit: "ms"}, cycle(10), cycle(current)).Summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
