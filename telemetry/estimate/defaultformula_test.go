package estimate

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
)

// steady returns a node whose tasks each have a limit of 10. The tasks use the given amounts for the given number of
// steps, and then half of these amounts for one step. CPU and memory have the same values.
func steady(cfg Config, steps int, used ...float64) *Node {
	n := NewNode(cfg)
	for i := range steps + 1 {
		var row []Sample
		for t, v := range used {
			if i == steps {
				v /= 2
			}
			row = append(row, Sample{Task: fmt.Sprint(t), Used: Amounts{v, v}, Limit: Amounts{10, 10}})
		}
		n.Observe(start.Add(time.Duration(i)*n.cfg.Step), row)
	}
	n.Close(start.Add(time.Duration(steps+1) * n.cfg.Step))
	return n
}

func TestLearnedPredictsByItsFormula(t *testing.T) {
	margin := 0.18 / math.Sqrt(math.Sqrt(0.009)) // the margin for a target of 1 %
	for name, c := range map[string]struct {
		node *Node
		want float64
	}{
		// After 8 hours (95 steps), the assumed peak is halfway between the observed peak of 4 and the limit of 10.
		"one task": {steady(Config{}, 95, 4), 2 + margin*(5+.5*2)},
		"two":      {steady(Config{}, 95, 4, 4), 4 + margin*(5*math.Sqrt2+.5*4)},
		"cold":     {steady(Config{}, 4, 4), 10},
		"nobody":   {NewNode(Config{}), 0},
	} {
		if got := NewLearned(Config{}).Predict(c.node); math.Abs(got[CPU]-c.want) > 1e-9 || got[CPU] != got[Mem] {
			t.Errorf("%s: predicted %v, want %g", name, got, c.want)
		}
	}
}

// The safety margin for peaks that have not been observed must shrink as a task gets older. A peak that has been
// observed must affect the prediction for a week.
func TestPredictionFallsAsTaskAges(t *testing.T) {
	const burst = 100
	n := NewNode(Config{})
	before := math.Inf(1)
	for i := range 6 * 288 {
		used := 1.
		if i == burst {
			used = 6
		}
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{used}, Limit: Amounts{10}}})
		n.Close(start.Add(time.Duration(i+1) * 5 * time.Minute))
		got := NewLearned(Config{}).Predict(n)[CPU]
		if got > before && i != burst {
			t.Fatalf("step %d: the prediction rose to %g from %g, want it to fall as the task ages", i, got, before)
		}
		before = got
	}
	if before < 1+.58*5 || before > 5 {
		t.Errorf("predicted %g CPUs for a task that usually uses 1 and peaked at 6, want 3.9 to 5", before)
	}
}

// The test checks two properties for arbitrary workloads. Adding tasks or past underpredictions must never lower the
// prediction. Multiplying all usage by a factor must multiply the prediction by the same factor.
func TestPredictionIsMonotonicAndScaleInvariant(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 12))
	cfg := Config{Warm: 10 * time.Minute}
	all, fewer, doubled := NewNode(cfg), NewNode(cfg), NewNode(cfg)
	surprised := NewLearned(cfg)
	surprised.SetPeerOffsets(MarginOffsets{Nodes: 3, Sum: Amounts{1, 1}})
	for i, row := range randomSamples(r, 1000) {
		var twice, some []Sample
		for _, s := range row {
			if s.Task != "3" {
				some = append(some, s)
			}
			for k := range NumKinds {
				s.Used[k], s.Limit[k] = 2*s.Used[k], 2*s.Limit[k]
			}
			twice = append(twice, s)
		}
		at := start.Add(time.Duration(i) * 5 * time.Minute)
		all.Observe(at, row)
		fewer.Observe(at, some)
		doubled.Observe(at, twice)
		const ulps = 1 + 1e-12
		got, less := NewLearned(cfg).Predict(all), NewLearned(cfg).Predict(fewer)
		more, double := surprised.Predict(all), NewLearned(cfg).Predict(doubled)
		for k := range NumKinds {
			if less[k] > got[k]*ulps || got[k] > more[k]*ulps || double[k] != 2*got[k] {
				t.Fatalf("step %d: predicted %g, want >= %g (fewer tasks), <= %g (after misses), half of %g",
					i, got[k], less[k], more[k], double[k])
			}
		}
	}
}

func TestPredictionsFallWhileTheTargetRises(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	n := NewNode(Config{})
	for i, row := range randomSamples(r, 400) {
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), row)
		const ulps = 1 + 1e-12
		before := Amounts{math.Inf(1), math.Inf(1)}
		for _, target := range []float64{1e-4, .002, .003, .01, .015, .05, .1, .2, .5} {
			p := NewLearned(Config{Target: target}).Predict(n)
			if p[CPU] > before[CPU]*ulps || p[Mem] > before[Mem]*ulps {
				t.Fatalf("step %d, target %g: the prediction rose to %v from %v", i, target, p, before)
			}
			before = p
		}
	}
}

// The fraction of predictions that are too low must meet its target even for an erratic task. The task's usage jumps at
// random, much further and more often than the formula assumes.
func TestMissRateMeetsTargetForRandomUsage(t *testing.T) {
	for _, target := range []float64{.01, .05} {
		r := rand.New(rand.NewPCG(7, 8))
		n, l := NewNode(Config{}), NewLearned(Config{Target: target})
		const steps, horizon = 20_000, 12
		used := make([]float64, steps)
		for i := range used {
			used[i] = 1 + math.Min(r.ExpFloat64(), 30)
		}
		short := 0
		var score Score
		for i := range steps - horizon {
			n.Observe(start.Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{used[i]}, Limit: Amounts{40}}})
			n.Close(start.Add(time.Duration(i+1) * 5 * time.Minute))
			p := l.Predict(n)[CPU]
			score.Record(n, Amounts{CPU: p, Mem: 1})
			for _, next := range used[i+1 : i+1+horizon] {
				if next > p {
					short++
					break
				}
			}
		}
		if rate := float64(short) / steps; rate < .7*target || rate > 1.3*target {
			t.Errorf("the underprediction rate for target %g is %g, want it within 30%% of the target", target, rate)
		}
		if off := int(score.Underestimates) - short; off < -horizon || off > 0 {
			t.Errorf("target %g: observed %d underpredictions, but the estimator counted %d",
				target, short, score.Underestimates)
		}
	}
}

func TestLaterTasksDoNotCauseMisses(t *testing.T) {
	n, l := NewNode(Config{}), NewLearned(Config{})
	old := Sample{Task: "old", Used: Amounts{1}, Limit: Amounts{10}}
	for i := range 60 {
		row := []Sample{old}
		if i >= 20 {
			row = append(row, Sample{Task: "young", Used: Amounts{1000}, Limit: Amounts{1000}})
		}
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), row)
		l.Predict(n)
	}
	if l.kinds[CPU].offset > 0 {
		t.Errorf("the margin offset grew to %g without any underprediction", l.kinds[CPU].offset)
	}
}

// A task without a quota can use more than its allocation. If the estimator predicted the full allocation, this excess
// must not count as an underprediction, because no resources were oversubscribed.
func TestFullAllocationPredictionNeverMisses(t *testing.T) {
	n, l := NewNode(Config{}), NewLearned(Config{})
	var score Score
	for i := range 100 {
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{float64(12 + i)}, Limit: Amounts{10}}})
		score.Record(n, l.Predict(n))
	}
	if score.Underestimates > 0 || l.kinds[CPU].offset >= 0 {
		t.Errorf("got %d underpredictions and a margin offset of %g, want none and a negative offset",
			score.Underestimates, l.kinds[CPU].offset)
	}
}

// TestNodesLearnFromEachOther checks that many nodes correct an overly cautious margin faster than one node does.
func TestNodesLearnFromEachOther(t *testing.T) {
	shift := func(count int) float64 {
		nodes, all := make([]*Node, count), make([]*Learned, count)
		for i := range nodes {
			nodes[i], all[i] = NewNode(Config{}), NewLearned(Config{})
		}
		for step := range 500 {
			for i, n := range nodes {
				n.Observe(start.Add(time.Duration(step)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{1}, Limit: Amounts{10}}})
				all[i].Predict(n)
			}
			ExchangeMarginOffsets(all)
		}
		return all[0].offset(CPU)
	}
	if one, many := shift(1), shift(25); !(one < -.05 && many < 2.5*one && many > 3.5*one) {
		t.Errorf("the margin changed by %g with one node and by %g with 25, want a drop about 3 times as large",
			one, many)
	}
}

func TestSetPeersIgnoresImpossibleOffsets(t *testing.T) {
	l := NewLearned(Config{})
	good := MarginOffsets{Nodes: 3, Sum: Amounts{1, -1}}
	l.SetPeerOffsets(good)
	for _, bad := range []MarginOffsets{{Nodes: 3, Sum: Amounts{8, 0}}, {Nodes: -1}, {Nodes: 1, Sum: Amounts{0, math.NaN()}}, {Nodes: 0, Sum: Amounts{1, 0}}} {
		if l.SetPeerOffsets(bad); l.peers != good {
			t.Errorf("invalid offsets %+v were accepted", bad)
		}
	}
}

// Once the combined margin offset of all nodes has reached its limit, a node's own offset must stop moving in that
// direction. Otherwise the node would accumulate an excess, and would be slow to react when the errors change
// direction.
func TestOffsetStopsAtLimit(t *testing.T) {
	n, l := NewNode(Config{}), NewLearned(Config{})
	l.SetPeerOffsets(MarginOffsets{Nodes: 99, Sum: Amounts{-30, 0}})
	for i := range 100 {
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{1, 1}, Limit: Amounts{10, 10}}})
		l.Predict(n)
	}
	if got := l.Offset(); got[CPU] != 0 || got[Mem] >= 0 {
		t.Errorf("learned %v", got)
	}
}

func TestSecondPredictionInStepDoesNotLearn(t *testing.T) {
	once, twice := NewLearned(Config{}), NewLearned(Config{})
	n := NewNode(Config{})
	for i := range 100 {
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "a", Used: Amounts{float64(i % 9)}, Limit: Amounts{10}}})
		once.Predict(n)
		twice.Predict(n)
		if once.Predict(n) != twice.Predict(n) {
			t.Fatal("an extra Predict call within one step changed the prediction")
		}
	}
	if a, b := once.kinds[CPU].offset, twice.kinds[CPU].offset; a != b || a == 0 {
		t.Errorf("learned offsets %g and %g, want them equal and non-zero", a, b)
	}
}

func TestStateSurvivesRestart(t *testing.T) {
	r := rand.New(rand.NewPCG(9, 10))
	n, l := NewNode(Config{}), NewLearned(Config{})
	rows := randomSamples(r, 500)
	for i, row := range rows {
		at := start.Add(time.Duration(i) * 5 * time.Minute)
		n.Observe(at, row)
		p := l.Predict(n)
		if i != 300 && i != 40 {
			continue
		}
		m, k := NewNode(Config{}), NewLearned(Config{})
		restore(t, n, m)
		restore(t, l, k)
		if got := k.Predict(m); got != p {
			t.Fatalf("step %d: predicted %v after the restart, want %v as before", i, got, p)
		}
		n, l = m, k
	}
}

type storable interface {
	MarshalBinary() ([]byte, error)
	UnmarshalBinary([]byte) error
}

func restore(t *testing.T, from, to storable) {
	t.Helper()
	text, err := from.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	if err := to.UnmarshalBinary(text); err != nil {
		t.Fatal(err)
	}
	again, err := to.MarshalBinary()
	if err != nil || !bytes.Equal(text, again) {
		t.Fatalf("the restored state encodes to different bytes (error: %v)", err)
	}
	for _, cut := range []int{0, 1, 2, len(text) / 2, len(text) - 1} {
		if err := to.UnmarshalBinary(text[:cut]); !errors.Is(err, ErrState) {
			t.Errorf("truncated to %d of %d bytes: got %v, want ErrState", cut, len(text), err)
		}
	}
}

// The files in testdata were written by an earlier release, which used a different prediction formula. The usage
// history in these files must still be loaded, but their margin offsets must be ignored.
func TestVersion1StateKeepsHistoryButNotOffsets(t *testing.T) {
	text, err := os.ReadFile("testdata/node.v1")
	if err != nil {
		t.Fatal(err)
	}
	n, l := NewNode(Config{}), NewLearned(Config{})
	if err := n.UnmarshalBinary(text); err != nil {
		t.Fatal(err)
	}
	if past := n.combinedHistory(CPU); len(past) != 39 || past[0] != 3 || n.NewTaskAllocation(CPU) != 2 || n.Used(CPU) != 1.5 || n.tasks[0].kinds[CPU].assumedPeak(0) != 3 {
		t.Errorf("version 1 state was loaded incorrectly: history %v, Cold() = %g, Used() = %g",
			past, n.NewTaskAllocation(CPU), n.Used(CPU))
	}
	if text, err = os.ReadFile("testdata/learned.v1"); err != nil {
		t.Fatal(err)
	}
	l.SetPeerOffsets(MarginOffsets{Nodes: 1, Sum: Amounts{1, 1}})
	before := l.Predict(n)
	if err := l.UnmarshalBinary(text); !errors.Is(err, ErrState) || !strings.Contains(err.Error(), "version 1 is incompatible") {
		t.Errorf("loading version 1 offsets returned %v, want an incompatibility error", err)
	}
	if l.Predict(n) != before || l.peers.Nodes != 1 {
		t.Error("the predictions changed although UnmarshalBinary rejected the state")
	}
}

func TestUnmarshalRejectsOtherStepOrVersion(t *testing.T) {
	text, err := warmNode().MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	if err := NewNode(Config{Step: time.Minute}).UnmarshalBinary(text); !errors.Is(err, ErrState) {
		t.Error(err)
	}
	text[1] = nodeVersion + 1
	if err := NewNode(Config{}).UnmarshalBinary(text); !errors.Is(err, ErrState) {
		t.Error(err)
	}
}

func FuzzState(f *testing.F) {
	for _, name := range []string{"testdata/node.v1", "testdata/learned.v1"} {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(bytes.Clone(text))
		text[1] = learnedVersion
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		n, l := NewNode(Config{}), NewLearned(Config{})
		if n.UnmarshalBinary(text) != nil && l.UnmarshalBinary(text) != nil {
			return
		}
		for i := range 3 {
			for _, e := range []Estimator{l, Percentiles{Quantile: 1}} {
				if got := e.Predict(n); math.IsNaN(got[CPU]) {
					t.Fatalf("%T predicts %v", e, got)
				}
			}
			n.Observe(time.Unix(0, 0).Add(time.Duration(i)*5*time.Minute), []Sample{{Task: "task0", Used: Amounts{1}, Limit: Amounts{4}}})
		}
	})
}

func BenchmarkPredict(b *testing.B) {
	n, l := NewNode(Config{}), NewLearned(Config{})
	r := rand.New(rand.NewPCG(1, 1))
	row := make([]Sample, 20)
	for i := range b.N {
		for t := range row {
			row[t] = Sample{Task: string(rune('a' + t)), Used: Amounts{r.Float64(), r.Float64()}, Limit: Amounts{2, 2}}
		}
		n.Observe(start.Add(time.Duration(i)*5*time.Minute), row)
		l.Predict(n)
	}
}
