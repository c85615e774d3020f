package regress

import (
	"context"
	"fmt"
	"math"
)

// tolerance is the factor by which a row may be worse than in the earlier release.
const tolerance = 1.15

// stages lists the numbers of pairs after which a row is evaluated. t is the 99th percentile of Student's t
// distribution with pairs-1 degrees of freedom.
var stages = []struct {
	pairs int
	t     float64
}{{4, 4.541}, {8, 2.998}, {16, 2.602}}

// consistentPairs is the number of pairs beyond the tolerance that make a row worse however much they vary. By chance,
// 14 of 16 happen in at most 0.2% of comparisons.
const consistentPairs = 14

// Row describes a benchmark.
type Row struct {
	Name, Unit     string
	HigherIsBetter bool
	BinaryOnly     bool // it measures only the muster binary, and no code that is compiled from the sources
	WithoutGC      bool // both versions run without garbage collection
}

// Measure runs a benchmark once and returns its value.
type Measure func(context.Context, Row) (float64, error)

// Verdict is the conclusion about one row.
type Verdict string

// The verdicts in capitals fail the comparison.
const (
	OK           Verdict = "ok"
	Inconclusive Verdict = "inconclusive" // the tolerance is between the confidence bounds
	Worse        Verdict = "WORSE"
	NotCompared  Verdict = "NOT COMPARED"
)

// Result is the comparison of one row.
type Result struct {
	Row
	Verdict          Verdict
	Err              error // the reason for NotCompared
	Pairs            int
	Earlier, Current float64 // geometric means
	Cost, Low, High  float64 // how many times worse the current version is, with confidence bounds
}

// Compare measures a row alternately in both versions until the verdict is clear or the last stage is over.
func Compare(ctx context.Context, row Row, earlier, current Measure) (result Result) {
	sides, names := [2]Measure{earlier, current}, [2]string{"earlier release", "current version"}
	var logs [2][]float64
	for _, stage := range stages {
		for turn := 2 * len(logs[0]); turn < 2*stage.pairs; turn++ {
			side := (turn + 1) / 2 % 2
			value, err := sides[side](ctx, row)
			if err == nil && !(value > 0) {
				err = fmt.Errorf("got %v, but a ratio needs positive values", value)
			}
			if err != nil {
				return Result{Row: row, Verdict: NotCompared, Err: fmt.Errorf("%s: %w", names[side], err)}
			}
			logs[side] = append(logs[side], math.Log(value))
		}
		if result = evaluate(row, logs[0], logs[1], stage.t); result.Verdict != Inconclusive {
			break
		}
	}
	return result
}

// evaluate applies the t-test and the sign test to the logarithms of paired values.
func evaluate(row Row, earlier, current []float64, t float64) Result {
	costs := make([]float64, len(earlier))
	for i := range costs {
		if costs[i] = current[i] - earlier[i]; row.HigherIsBetter {
			costs[i] = -costs[i]
		}
	}
	n, change, squares, worsePairs := float64(len(costs)), mean(costs), 0.0, 0
	for _, cost := range costs {
		squares += (cost - change) * (cost - change)
		if cost > math.Log(tolerance) {
			worsePairs++
		}
	}
	margin := t * math.Sqrt(squares/(n-1)/n)
	r := Result{
		Row: row, Verdict: Inconclusive, Pairs: len(earlier),
		Earlier: math.Exp(mean(earlier)), Current: math.Exp(mean(current)),
		Cost: math.Exp(change), Low: math.Exp(change - margin), High: math.Exp(change + margin),
	}
	switch {
	case r.Low > tolerance, worsePairs >= consistentPairs:
		r.Verdict = Worse
	case r.High <= tolerance:
		r.Verdict = OK
	}
	return r
}

func mean(values []float64) (m float64) {
	for _, v := range values {
		m += v / float64(len(values))
	}
	return m
}
