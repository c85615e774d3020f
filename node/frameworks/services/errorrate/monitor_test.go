package errorrate

import (
	"math"
	"testing"
	"time"
)

// phase is a time in which each version gets the same requests in every second.
type phase struct {
	seconds      int
	older, newer Counts
}

// play returns the first result that is Worse, or else the last one.
func play(m *Monitor, sticky bool, phases ...phase) (result Result) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, p := range phases {
		for range p.seconds {
			now = now.Add(time.Second)
			if p.older.Requests > 0 {
				m.AddOld(now, p.older)
			}
			if p.newer.Requests > 0 {
				m.AddNew(now, p.newer)
			}
			result = m.Compare(now, sticky)
			if result.State == Worse {
				return result
			}
		}
	}
	return result
}

func TestCompare(t *testing.T) {
	var none Counts
	clean := Counts{100, 0}
	fifth := Counts{100, 20}
	all := Counts{100, 100}
	before := phase{60, clean, none}
	for name, c := range map[string]struct {
		want   State
		sticky bool
		phases []phase
	}{
		"a fifth fails":             {Worse, false, []phase{before, {16, clean, fifth}}},
		"everything fails":          {Worse, false, []phase{before, {16, clean, all}}},
		"no history":                {Worse, false, []phase{{16, clean, fifth}}},
		"no old version":            {Clear, false, []phase{{200, none, fifth}}},
		"too early to tell":         {Suspicious, false, []phase{before, {8, clean, fifth}}},
		"too few requests":          {Clear, false, []phase{{8, Counts{1, 0}, Counts{1, 1}}}},
		"traffic has ended":         {Clear, false, []phase{before, {8, clean, fifth}, {10, none, none}}},
		"burst":                     {Clear, false, []phase{before, {10, clean, all}, {6, clean, clean}}},
		"small difference":          {Suspicious, false, []phase{before, {100, clean, Counts{100, 4}}}},
		"small factor":              {Suspicious, false, []phase{{100, Counts{1000, 200}, Counts{1000, 390}}}},
		"outage as the share grows": {Clear, false, []phase{{30, clean, Counts{1, 0}}, {60, Counts{1, 1}, all}}},
		"errors have moved":         {Suspicious, false, []phase{{60, Counts{200, 20}, none}, {30, clean, fifth}}},

		"sticky, from the start": {Worse, true, []phase{before, {65, clean, fifth}}},
		"sticky, briefly":        {Suspicious, true, []phase{before, {40, clean, fifth}}},
		"sticky, later":          {Suspicious, true, []phase{before, {4, clean, clean}, {100, clean, fifth}}},

		"replaced, a fifth fails": {Worse, false, []phase{before, {5, none, none}, {65, none, fifth}}},
		"replaced, few errors": {Suspicious, false, []phase{before, {25, none, Counts{4, 1}}, {35, none, none},
			{20, none, Counts{4, 1}}}},
		"replaced, overlap was clean": {Suspicious, false, []phase{before, {3, clean, Counts{1, 0}},
			{99, none, fifth}}},
		"replaced, briefly":             {Suspicious, false, []phase{before, {40, none, fifth}}},
		"replaced, outage of 90 s":      {Suspicious, false, []phase{before, {90, none, all}}},
		"replaced, everything fails":    {Worse, false, []phase{before, {105, none, all}}},
		"replaced, outage began before": {Suspicious, false, []phase{before, {1, all, none}, {200, none, all}}},
		"replaced, outage began after":  {Clear, false, []phase{before, {2, none, clean}, {200, none, all}}},
		"replaced, errors have fallen":  {Clear, false, []phase{before, {30, none, all}, {30, none, Counts{100, 1}}}},
		"replaced after a long pause":   {Clear, false, []phase{before, {130, none, none}, {200, none, fifth}}},
	} {
		if got := play(&Monitor{}, c.sticky, c.phases...); got.State != c.want {
			t.Errorf("%s: got %+v, want the state %d", name, got, c.want)
		}
	}
}

func TestMonitorHasBoundedSize(t *testing.T) {
	var m Monitor
	play(&m, false, phase{3000, Counts{1, 0}, Counts{1, 0}})
	intervals := m.comparison.intervals
	if len(m.history) > 32 || len(intervals) > maxIntervals || intervals.total().Requests != 3000 {
		t.Errorf("got %d old and %d new intervals, with %v", len(m.history), len(intervals), intervals.total())
	}
}

func binomial(n, k int) float64 {
	ways := 1.0
	for i := range k {
		ways = ways * float64(n-i) / float64(i+1)
	}
	return ways
}

// The limit on false rejections depends on this property.
func TestExpectedEValueIsAtMostOne(t *testing.T) {
	for _, sizes := range [][2]int{{1, 1}, {1, 20}, {20, 1}, {7, 13}, {30, 30}} {
		older, newer := sizes[0], sizes[1]
		for errors := range older + newer + 1 {
			var expected evidence
			for onNew := max(errors-older, 0); onNew <= min(errors, newer); onNew++ {
				probability := binomial(newer, onNew) * binomial(older, errors-onNew) / binomial(older+newer, errors)
				for n, logarithm := range evidenceOf(Counts{older, errors - onNew}, Counts{newer, onNew}) {
					expected[n] += probability * math.Exp(logarithm)
				}
			}
			for _, e := range expected {
				if e > 1+1e-9 {
					t.Errorf("%v requests, %d errors: the expected e-value is %g", sizes, errors, e)
				}
			}
		}
	}
}
