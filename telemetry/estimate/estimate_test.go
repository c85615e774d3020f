package estimate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var missing = math.NaN()

// start is the start time of the tests. It is aligned to a step boundary.
var start = time.Unix(1_700_000_100, 0)

// replay returns a node that has observed the given rows, one row per step. A row holds each task's CPU usage, and the
// same number is used as the task's memory usage in GB. The last row belongs to the current step.
func replay(cfg Config, limits []float64, rows ...[]float64) *Node {
	n := NewNode(cfg)
	for i, row := range rows {
		var samples []Sample
		for t, used := range row {
			samples = append(samples, Sample{
				Task: fmt.Sprintf("task%d", t), Used: Amounts{used, used * 1e9}, Limit: Amounts{limits[t], limits[t] * 1e9},
			})
		}
		n.Observe(start.Add(time.Duration(i)*n.cfg.Step), samples)
	}
	return n
}

// warmNode returns a node with two tasks, whose limits are 4 and 6 CPUs. Both tasks have been measured for four steps,
// which completes their warm-up.
func warmNode() *Node {
	return replay(Config{Warm: 20 * time.Minute}, []float64{4, 6},
		[]float64{1, 2}, []float64{2, 2}, []float64{1, 4}, []float64{2, 0}, []float64{1, 1})
}

func TestClassicalEstimators(t *testing.T) {
	// The combined usage is 3, 4, 5, 2, so the mean is 3.5 and the variance is 1.25.
	sigma := 3.5 + 2*math.Sqrt(1.25)
	for name, c := range map[string]struct {
		of   Estimator
		want float64
	}{
		"noop":                              {Noop{}, 10},
		"fixed":                             {Fixed{Amounts{3, 3e9}}, 7},
		"fixed amount above the allocation": {Fixed{Amounts{30, 30e9}}, 2},
		"share":                             {Share{Fraction: .4}, 4},
		"share below the usage":             {Share{Fraction: .1}, 2},
		"sigma":                             {Sigma{N: 2}, sigma},
		"sigma of ten minutes":              {Sigma{N: 1, Window: 10 * time.Minute}, 3.5 + 1.5},
		"sigma above the limit":             {Sigma{N: 100}, 10},
		"median of each":                    {Percentiles{Quantile: .5}, 1 + 2},
		"three quarters":                    {Percentiles{Quantile: .75}, 2 + 2},
		"maximum of each":                   {Percentiles{Quantile: 1}, 2 + 4},
		"max":                               {Max{Share{Fraction: .4}, Percentiles{Quantile: 1}, Sigma{N: 0}}, 6},
		"max of none":                       {Max{}, 2},
	} {
		got := c.of.Predict(warmNode())
		if math.Abs(got[CPU]-c.want) > 1e-6 || math.Abs(got[Mem]-c.want*1e9) > 1e3 {
			t.Errorf("%s: predicted %v, want %g", name, got, c.want)
		}
	}
}

func TestSamplesWithinAStepAreAveraged(t *testing.T) {
	n := NewNode(Config{Warm: 5 * time.Minute})
	for i, used := range []float64{1, missing, 3, 8} {
		at := start.Add(time.Duration(i) * 100 * time.Second)
		if ended := n.Close(at); ended != (i == 3) {
			t.Errorf("sample %d: Close() = %v, want true only for sample 3", i, ended)
		} else if ended && (n.Used(CPU) != 3 || n.tasks[0].kinds[CPU].level() != 2) {
			t.Errorf("got usage %g and mean %g, want 3 and 2", n.Used(CPU), n.tasks[0].kinds[CPU].level())
		}
		n.Observe(at, []Sample{{Task: "a", Used: Amounts{used}, Limit: Amounts{10}}})
	}
	if got := n.combinedHistory(CPU); !slices.Equal(got, []float64{2}) || n.Used(CPU) != 8 {
		t.Errorf("got history %v and usage %g, want [2] and 8", got, n.Used(CPU))
	}
}

func TestAColdTaskCountsWithItsLimit(t *testing.T) {
	rows := [][]float64{{1}, {1}, {1, 3}, {1, 3}, {1, 3}}
	cfg := Config{Warm: 15 * time.Minute}
	n := replay(cfg, []float64{4, 6}, rows...)
	if got := (Percentiles{Quantile: 1}).Predict(n)[CPU]; got != 1+6 || n.NewTaskAllocation(CPU) != 6 {
		t.Errorf("Predict() = %g and Cold() = %g, want 7 and 6", got, n.NewTaskAllocation(CPU))
	}
	n = replay(cfg, []float64{4, 6}, append(rows, []float64{1, 3})...)
	if got := (Percentiles{Quantile: 1}).Predict(n)[CPU]; got != 1+3 || n.NewTaskAllocation(CPU) != 0 {
		t.Errorf("after warm-up: Predict() = %g and Cold() = %g, want 4 and 0", got, n.NewTaskAllocation(CPU))
	}
}

func TestATaskThatIsNotMeasuredBecomesCold(t *testing.T) {
	rows := [][]float64{{1}, {1}, {1}, {missing}, {missing}}
	cfg := Config{Warm: 10 * time.Minute}
	if n := replay(cfg, []float64{4}, rows...); n.NewTaskAllocation(CPU) != 0 || n.Used(CPU) != 1 {
		t.Errorf("after one step without samples: Cold() = %g and Used() = %g, want 0 and 1", n.NewTaskAllocation(CPU),
			n.Used(CPU))
	}
	if n := replay(cfg, []float64{4}, append(rows, []float64{missing}, []float64{missing})...); n.NewTaskAllocation(CPU) != 4 {
		t.Errorf("after three steps without samples: Cold() = %g, want 4", n.NewTaskAllocation(CPU))
	}
	if n := replay(cfg, []float64{4}, []float64{missing}, []float64{missing}); n.Used(CPU) != 4 {
		t.Errorf("Used() = %g for a task that was never measured, want its limit of 4", n.Used(CPU))
	}
}

// If a task is not measured for longer than the warm-up period, it must restart its warm-up. The task must keep the
// history from before the gap.
func TestALongGapMakesTasksCold(t *testing.T) {
	cfg := Config{Warm: 15 * time.Minute}
	row := []Sample{{Task: "a", Used: Amounts{1}, Limit: Amounts{4}}}
	for _, c := range []struct {
		known, gap int  // durations in steps
		cold       bool // expected state one step after the gap
	}{{1, 0, true}, {1, 3, true}, {3, 0, false}, {8, 3, false}, {8, 4, true}, {8, 100_000, true}} {
		n := NewNode(cfg)
		for i := range c.known {
			n.Observe(start.Add(time.Duration(i)*n.cfg.Step), row)
		}
		back := start.Add(time.Duration(c.known+c.gap) * n.cfg.Step)
		n.Observe(back, row)
		n.Close(back.Add(n.cfg.Step))
		if cold := n.NewTaskAllocation(CPU) > 0; cold != c.cold {
			t.Errorf("after %d measured and %d unmeasured steps: cold = %v, want %v", c.known, c.gap, cold, c.cold)
		}
		if got := n.tasks[0].kinds[CPU].past.len(); got != c.known+min(c.gap, 3)+1 {
			t.Errorf("after %d measured and %d unmeasured steps: the history has the wrong length %d",
				c.known, c.gap, got)
		}
	}
}

func TestMoveShiftsHistoryWithClock(t *testing.T) {
	n, moved := warmNode(), warmNode()
	at := start.Add(25 * time.Minute)
	for _, by := range []time.Duration{3 * time.Hour, -50 * 365 * 24 * time.Hour, 50 * 365 * 24 * time.Hour, -3 * time.Hour} {
		at = at.Add(by)
		moved.ShiftTime(by)
		if moved.Close(at.Add(-time.Second)) {
			t.Errorf("after the clock moved by %v, Close() ended a step too early", by)
		}
		if got, want := (Sigma{N: 2}).Predict(moved), (Sigma{N: 2}).Predict(n); got != want {
			t.Errorf("clock moved by %v: predicted %v, want %v", by, got, want)
		}
	}
	if !moved.Close(at) {
		t.Error("Close() = false at the end of the step, want true")
	}
}

func TestTerminatedTaskIsDeleted(t *testing.T) {
	n := warmNode()
	n.Observe(start.Add(25*time.Minute), []Sample{{Task: "task1", Used: Amounts{1, 1e9}, Limit: Amounts{6, 6e9}}})
	if got := (Percentiles{Quantile: 1}).Predict(n); got != (Amounts{4, 4e9}) || len(n.tasks) != 1 {
		t.Errorf("predicted %v for %d tasks, want [4 4e9] for 1 task", got, len(n.tasks))
	}
}

func TestUnobservedStepsRepeatLastValue(t *testing.T) {
	n := warmNode()
	n.Observe(start.Add(35*time.Minute), []Sample{{Task: "task0", Used: Amounts{2}, Limit: Amounts{4}}})
	if got := n.combinedHistory(CPU); !slices.Equal(got, []float64{1, 1, 1, 2, 1, 2, 1}) {
		t.Errorf("past %v", got)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	n := NewNode(Config{})
	for i := range 400 {
		n.Observe(start.Add(time.Duration(i)*n.cfg.Step), []Sample{{Task: "a", Used: Amounts{float64(i % 7)}, Limit: Amounts{10}}})
	}
	w := &n.tasks[0].kinds[CPU].past
	if len(w.ring) != 288 || len(w.sorted) != 288 || cap(w.ring) > 600 {
		t.Errorf("the window has %d values and %d sorted values, want 288", len(w.ring), len(w.sorted))
	}
	if w.last() != 398%7 || w.at(287) != 111%7 || !slices.IsSorted(w.sorted) {
		t.Errorf("the window's newest value is %g and its oldest %g, want 6 and 6 and a sorted copy",
			w.last(), w.at(287))
	}
}

func TestNamed(t *testing.T) {
	for _, name := range append(Names, "") {
		e, err := NewByName(name, Config{Fixed: Amounts{1, 1e9}})
		if err != nil {
			t.Fatal(err)
		}
		if got := e.Predict(warmNode()); got[CPU] < 2 || got[CPU] > 10 {
			t.Errorf("%q predicts %v", name, got)
		}
	}
	if _, err := NewByName("crystal ball", Config{}); err == nil {
		t.Error("an unknown estimator name was accepted")
	}
	if _, err := NewByName("fixed", Config{}); err == nil {
		t.Error("the fixed estimator was accepted without a value")
	}
}

// all returns the estimators that the property tests below cover.
func all() []Estimator {
	return []Estimator{NewLearned(Config{}), Noop{}, Fixed{Amounts{1, 1e9}}, Share{Fraction: .5}, Sigma{N: 3}, Percentiles{Quantile: .99}, Max{Sigma{N: 1}, Percentiles{Quantile: .9}}}
}

// randomSamples generates samples with edge cases: missing measurements, missing limits, usage above the limit, tasks
// that come and go, and steps without tasks.
func randomSamples(r *rand.Rand, steps int) [][]Sample {
	odd := []float64{0, missing, math.Inf(1), -1, 1e-300, 1e18}
	value := func() float64 {
		if r.IntN(4) == 0 {
			return odd[r.IntN(len(odd))]
		}
		return r.ExpFloat64() * 3
	}
	var out [][]Sample
	for range steps {
		var row []Sample
		for t := range 6 {
			if r.IntN(5) > 0 {
				row = append(row, Sample{fmt.Sprint(t), Amounts{value(), value()}, Amounts{value(), value()}})
			}
		}
		if r.IntN(8) == 0 {
			row = nil
		}
		out = append(out, row)
	}
	return out
}

func TestPredictionsStayWithinUseAndLimit(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		n, list := NewNode(Config{Warm: 10 * time.Minute}), all()
		for i, row := range randomSamples(r, 60) {
			n.Observe(start.Add(time.Duration(i)*2*time.Minute), row)
			for _, e := range list {
				for k, p := range e.Predict(n) {
					limit := n.Limit(Kind(k))
					if !(p >= min(n.Used(Kind(k)), limit) && p <= limit) || math.IsNaN(p) {
						t.Fatalf("%T predicted %g, want a value between the usage %g and the limit %g",
							e, p, n.Used(Kind(k)), limit)
					}
				}
			}
		}
	}
}

func TestTheOrderOfSamplesDoesNotMatter(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	one, other := NewNode(Config{Warm: 10 * time.Minute}), NewNode(Config{Warm: 10 * time.Minute})
	these, those := all(), all()
	for i, row := range randomSamples(r, 300) {
		at := start.Add(time.Duration(i) * 5 * time.Minute)
		one.Observe(at, row)
		r.Shuffle(len(row), func(i, j int) { row[i], row[j] = row[j], row[i] })
		other.Observe(at, row)
		for e := range these {
			if a, b := these[e].Predict(one), those[e].Predict(other); a != b {
				t.Fatalf("%T predicted %v and %v for the same samples in different orders", these[e], a, b)
			}
		}
	}
}
